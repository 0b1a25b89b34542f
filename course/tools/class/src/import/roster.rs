//! The roster, which lists the students of a class.

use crate::import::autolab_table;
use crate::import::columns::RosterLayout;
use crate::import::moodle;
use crate::model::Index;
use crate::model::identifier::{
    Identifier, Kind, is_number, name_spellings, normalize_id, normalize_name, to_file_name,
};
use crate::model::lateness::{parse_time, parse_time_with_offset};
use crate::model::lms::{RosterColumn, find_column};
use crate::tables::reader::{Table, cell, parse_table};
use anyhow::{Context, Result, ensure};
use jiff::tz::TimeZone;
use std::collections::{HashMap, HashSet};
use std::fs;
use std::path::Path;

/// What is left of HTML entities in the name of a group's folder. Moodle escapes the name and then
/// drops each ampersand, so `Logs & Terms` becomes `Logs amp; Terms`.
const ENTITY_REMAINS: [&str; 5] = ["amp;", "lt;", "gt;", "quot;", "#039;"];

/// A student on the roster.
#[derive(Debug)]
pub struct Student {
    /// A name that is unique in the class, and valid as a file name.
    pub name: String,
    /// The normalized IDs, logins and email addresses.
    pub identifiers: Vec<Identifier>,
    /// The normalized spellings of the name. It is empty if the roster has no names.
    pub name_spellings: Vec<String>,
    /// The normalized name of the student's group.
    pub group: String,
    /// The index of the student's row in the table.
    pub row: usize,
    pub moodle_status: Option<moodle::Status>,
}

impl Student {
    pub fn email(&self) -> Option<&str> {
        self.identifier(Kind::Email)
    }

    pub fn identifier(&self, kind: Kind) -> Option<&str> {
        let identifier = self.identifiers.iter().find(|one| one.kind == kind)?;
        Some(&identifier.text)
    }

    fn is_duplicate_of(&self, other: &Student) -> bool {
        self.identifiers == other.identifiers && self.name_spellings == other.name_spellings
    }

    /// Returns the keys under which the roster finds this student.
    fn list_keys(&self) -> Vec<Key> {
        let mut keys = vec![Key::UniqueName(self.name.clone())];
        keys.extend(self.name_spellings.iter().cloned().map(Key::Spelling));
        keys.extend((!self.group.is_empty()).then(|| Key::Group(self.group.clone())));
        for Identifier { kind, text } in &self.identifiers {
            for kind in [*kind, Kind::Any] {
                keys.push(Key::Identifier(kind, text.clone()));
                keys.extend(Key::from_number(kind, text));
            }
        }
        keys
    }

    fn identifying_value_count(&self) -> usize {
        self.identifiers.len() + self.name_spellings.len()
    }
}

/// Something by which a student can be looked up.
#[derive(PartialEq, Eq, Hash)]
enum Key {
    UniqueName(String),
    Spelling(String),
    Group(String),
    Identifier(Kind, String),
    /// An identifier without its leading zeros, which a spreadsheet may have dropped.
    Number(Kind, String),
}

impl Key {
    fn from_number(kind: Kind, text: &str) -> Option<Key> {
        is_number(text).then(|| Key::Number(kind, text.trim_start_matches('0').to_string()))
    }
}

/// The students, and the table that lists them.
pub struct Roster {
    pub students: Vec<Student>,
    pub table: Table,
    pub layout: RosterLayout,
    index: Index<Key>,
}

impl Roster {
    pub fn read(path: &Path) -> Result<Roster> {
        let read = || Roster::parse(&fs::read(path)?);
        read().with_context(|| format!("cannot read the roster (--roster) {}", path.display()))
    }

    pub fn parse(bytes: &[u8]) -> Result<Roster> {
        let mut table = parse_table(bytes, |rows| {
            RosterLayout::detect(rows).recognized_column_count()
        })?;
        let layout = RosterLayout::detect(&table.rows);
        ensure!(
            layout.identifies_students(),
            "it has no column of names, IDs or email addresses. Add a header such as Name,Email."
        );
        if let Some(header_row) = layout.header_row {
            moodle::check_column_order(&table.rows[header_row], layout.moodle_max_grade_column)?;
            autolab_table::decode_entities(&mut table.rows, header_row);
        }
        let mut students: Vec<Student> = Vec::new();
        let mut positions_by_identifiers: HashMap<Vec<String>, Vec<usize>> = HashMap::new();
        for index in layout.header_row.map_or(0, |index| index + 1)..table.rows.len() {
            let Some(student) = parse_student(&table.rows[index], index, &layout) else {
                continue;
            };
            check_upload_time(&student, &table, &layout)?;
            // A student who is in two sections may be listed twice.
            let texts = student.identifiers.iter().map(|one| one.text.clone());
            let similar = positions_by_identifiers.entry(texts.collect()).or_default();
            let mut others = similar.iter().map(|&position| &students[position]);
            match others.find(|other| student.is_duplicate_of(other)) {
                Some(first) => ensure!(
                    first.group == student.group,
                    "it lists {} in two groups. Delete one of the rows.",
                    student.name
                ),
                None => {
                    similar.extend((!student.identifiers.is_empty()).then_some(students.len()));
                    students.push(student);
                }
            }
        }
        // A single word below rows with more information is a label such as "Total".
        while let [first, .., last] = &students[..]
            && first.identifying_value_count() > 1
            && last.identifying_value_count() == 1
            && !last.name.contains(|c: char| c.is_ascii_digit() || c == ' ')
        {
            students.pop();
        }
        ensure!(!students.is_empty(), "it has no students");
        derive_logins_from_emails(&mut students);
        make_names_unique(&mut students);
        Ok(Roster {
            index: Index::new(&students, Student::list_keys),
            students,
            table,
            layout,
        })
    }

    /// Finds the students with this name, email address, login or ID.
    pub fn find(&self, text: &str) -> Vec<usize> {
        match self.position(text) {
            Some(index) => vec![index],
            None => self.find_by(Kind::Any, text),
        }
    }

    /// Finds the student who has exactly this [`Student::name`].
    pub fn position(&self, name: &str) -> Option<usize> {
        let key = Key::UniqueName(name.to_string());
        self.index.get(&key).first().copied()
    }

    /// Finds the students who have this identifier.
    pub fn find_by(&self, kind: Kind, text: &str) -> Vec<usize> {
        let id = normalize_id(text);
        let number = Key::from_number(kind, &id);
        let mut found = self.index.get(&Key::Identifier(kind, id)).to_vec();
        if matches!(kind, Kind::Name | Kind::Any) {
            found.extend(self.index.get(&Key::Spelling(normalize_name(text))));
        }
        if let Some(number) = number.filter(|_| found.is_empty()) {
            found.extend(self.index.get(&number));
        }
        found.sort();
        found.dedup();
        found
    }

    /// Finds the members of the group with this name.
    pub fn find_group(&self, name: &str) -> Vec<usize> {
        let key = Key::Group(normalize_group_name(name));
        self.index.get(&key).to_vec()
    }

    /// Returns whether `name` matches a student or a group on the roster.
    pub fn has_student_or_group(&self, name: &str) -> bool {
        !(self.find(name).is_empty() && self.find_group(name).is_empty())
    }

    /// Returns a student's Moodle participant number. Returns `None` unless the roster is Moodle's
    /// grading worksheet for an assignment without groups.
    pub fn moodle_participant(&self, student: usize) -> Option<&str> {
        self.layout.moodle_max_grade_column?;
        let has_groups = self.layout.position(RosterColumn::Group).is_some();
        moodle::participant_number(cell(self.row(student), 0)).filter(|_| !has_groups)
    }

    /// Returns a student's row of the table.
    pub fn row(&self, student: usize) -> &[String] {
        &self.table.rows[self.students[student].row]
    }
}

/// Returns whether this is the row in which Canvas lists each assignment's maximum.
pub fn is_points_possible_row(row: &[String]) -> bool {
    normalize_name(cell(row, 0)) == "pointspossible"
}

fn normalize_group_name(name: &str) -> String {
    let mut name = name.to_string();
    for remains in ENTITY_REMAINS {
        name = name.replace(remains, "");
    }
    normalize_name(&name)
}

/// Fails if the time of the student's upload is not as the course system exported it. A spreadsheet
/// drops the offset and the seconds, and the order of day and month depends on its locale.
fn check_upload_time(student: &Student, table: &Table, layout: &RosterLayout) -> Result<()> {
    let header = layout.header_row.map_or(&[][..], |row| &table.rows[row]);
    let column = find_column(header, "submissiontime");
    let mut time = column.map_or("", |column| cell(&table.rows[student.row], column));
    let is_original = if let Some(status) = &student.moodle_status {
        time = status.time.as_deref().unwrap_or_default();
        // Moodle names the weekday or the month, in a language that may be unknown.
        let is_word = |c: char| c.is_alphabetic() && !"APMapm".contains(c);
        !time.contains('/') || time.contains(is_word)
    } else if autolab_table::find_time_and_total_columns(header).is_some() {
        // The offset cannot be guessed, because Autolab uses the zone of the instructor's browser.
        parse_time_with_offset(time).is_some()
    } else {
        // Only Gradescope's table has this column. The times of other tables are not used.
        find_column(header, "latenesshms").is_none() || parse_time(time, &TimeZone::UTC).is_some()
    };
    ensure!(
        time.is_empty() || is_original,
        "line {} has the time {time:?}, which is ambiguous. A spreadsheet has probably rewritten \
         the file. Export it again, and do not save it in a spreadsheet.",
        table.line_numbers[student.row]
    );
    Ok(())
}

fn parse_student(row: &[String], index: usize, layout: &RosterLayout) -> Option<Student> {
    let cells: Vec<(RosterColumn, &str)> = (layout.columns.iter().zip(row))
        .filter_map(|(column, cell)| Some(((*column)?, cell.trim())))
        .filter(|(_, cell)| !cell.is_empty())
        .collect();
    let get = |wanted: RosterColumn| Some(cells.iter().find(|(column, _)| *column == wanted)?.1);

    let mut identifiers = Vec::new();
    let mut first_identifier = None;
    for &(column, cell) in &cells {
        if let RosterColumn::Identifier(kind) = column
            && kind != Kind::Name
        {
            if let Some(number) = moodle::participant_number(cell).filter(|_| kind == Kind::Id) {
                identifiers.push(Identifier::new(kind, number));
            }
            identifiers.push(Identifier::new(kind, normalize_id(cell)));
            first_identifier.get_or_insert(cell);
        }
    }
    let name_parts = [get(RosterColumn::FirstName), get(RosterColumn::LastName)];
    let joined_name = name_parts
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(" ");
    let mut name = get(RosterColumn::Identifier(Kind::Name)).unwrap_or(&joined_name);
    // ILIAS writes "Bell, Anna [anna.bell]".
    if let Some((bare_name, login)) = name.strip_suffix(']').and_then(|n| n.rsplit_once(" [")) {
        identifiers.push(Identifier::new(Kind::Login, normalize_id(login)));
        name = bare_name;
    }
    let name_spellings = name_spellings(name);
    // Canvas adds these two rows.
    if is_points_possible_row(row) || name_spellings.iter().any(|name| name == "teststudent") {
        return None;
    }
    // A row of punctuation, such as a rule or a Markdown fence, is not a student.
    if name_spellings.is_empty()
        && identifiers
            .iter()
            .all(|one| normalize_name(&one.text).is_empty())
    {
        return None;
    }
    let display_name = if name.is_empty() {
        first_identifier?
    } else {
        name
    };
    let status_column = layout.position(RosterColumn::Status);
    let is_participant = moodle::participant_number(cell(row, 0)).is_some();
    Some(Student {
        name: to_file_name(display_name),
        identifiers,
        name_spellings,
        group: get(RosterColumn::Group)
            .map(normalize_group_name)
            .unwrap_or_default(),
        row: index,
        moodle_status: status_column
            .filter(|_| is_participant || layout.moodle_max_grade_column.is_some())
            .map(|column| moodle::parse_status(row, column, layout.moodle_time_column)),
    })
}

/// If the roster has no logins and all email addresses share a domain, uses the part before the `@`
/// as each student's login.
fn derive_logins_from_emails(students: &mut [Student]) {
    let domains: HashSet<&str> = students
        .iter()
        .filter_map(|student| Some(student.email()?.split_once('@')?.1))
        .collect();
    let has_logins = students.iter().any(|s| s.identifier(Kind::Login).is_some());
    if domains.len() != 1 || has_logins {
        return;
    }
    for student in students {
        if let Some((login, _)) = student.email().and_then(|email| email.split_once('@')) {
            let login = Identifier::new(Kind::Login, login);
            student.identifiers.push(login);
        }
    }
}

/// Adds an identifier or a number to each name that several students share.
fn make_names_unique(students: &mut [Student]) {
    let mut namesakes: HashMap<String, Vec<usize>> = HashMap::new();
    for (index, student) in students.iter().enumerate() {
        let name = student.name.to_lowercase();
        namesakes.entry(name).or_default().push(index);
    }
    for indexes in namesakes.values().filter(|indexes| indexes.len() > 1) {
        let suffixes = distinct_suffixes(students, indexes);
        for (&index, suffix) in indexes.iter().zip(suffixes) {
            students[index].name += &format!(" ({suffix})");
        }
    }
}

/// Returns a different suffix for each of the `namesakes`, which are students with the same name.
/// It uses the first identifier, such as the email address, that tells all of them apart. If there
/// is none, it numbers them from 1.
fn distinct_suffixes(students: &[Student], namesakes: &[usize]) -> Vec<String> {
    let suffixes_at = |position: usize| -> Vec<String> {
        let suffix = |(number, &index): (usize, &usize)| {
            let identifier = students[index].identifiers.get(position);
            identifier.map_or_else(|| number.to_string(), |one| to_file_name(&one.text))
        };
        (1..).zip(namesakes).map(suffix).collect()
    };
    let are_distinct = |suffixes: &Vec<String>| {
        let distinct: HashSet<&String> = suffixes.iter().collect();
        distinct.len() == namesakes.len()
    };
    // Past the last identifier, the suffixes are numbers, so the search ends.
    (0..)
        .map(suffixes_at)
        .find(are_distinct)
        .unwrap_or_default()
}
