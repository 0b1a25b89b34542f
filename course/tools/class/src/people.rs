//! The roster: the students of a class, in a table that a system or a person has saved, and whose hand-in is whose.

use crate::sheet::{self, Rows};
use crate::systems::{self, Column, Kind, System};
use anyhow::{Context, Result, bail, ensure};
use regex_lite::Regex;
use std::collections::HashSet;
use std::iter;
use std::path::Path;
use std::sync::LazyLock;
use unicode_normalization::UnicodeNormalization;

/// Something that is known of a student.
pub type Clue = (Kind, String);

/// How late a hand-in is.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Late {
    /// Each day counts that has begun. None: the system only says that it is late.
    pub days: Option<u32>,
}

/// How a duration begins that Moodle tells in one of its languages: with days, with less, or with years.
static DURATION: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let (day, year) = (
        "d[aií]|tag|jour|giorn|egun|zi|gün|д|日|일|天",
        "y|ja|an|añ|år|г|年",
    );
    let less = r"h|stu|or|uu?r|ti|min|se[cgk]|s\b|ч|м|с";
    Regex::new(&format!(
        r"^\D*(?<count>\d+)\s*((?<day>{day})|(?<less>{less})|(?<year>{year}))"
    ))
    .ok()
});

/// A student of the roster.
#[derive(Debug)]
pub struct Person {
    /// Unlike that of all others, and good as the name of a file.
    pub name: String,
    clues: Vec<Clue>,
    /// The name, its words in each order that is possible.
    names: HashSet<String>,
    group: String,
    /// The row in the table.
    row: usize,
    /// If the roster says so.
    pub late: Option<Late>,
}

impl Person {
    /// The e-mail address.
    pub fn address(&self) -> Option<&str> {
        self.clues
            .iter()
            .find(|(kind, _)| *kind == Kind::Address)
            .map(|(_, address)| &address[..])
    }
}

/// A roster, and the table that it was read from.
pub struct Roster {
    pub people: Vec<Person>,
    rows: Rows,
    separator: u8,
    /// The row with the names of the columns.
    header: Option<usize>,
    /// The column that the points stand before, and how a new column there is called ([`systems::points`]).
    points: Option<(usize, &'static str)>,
}

impl Roster {
    pub fn read(path: &Path) -> Result<Roster> {
        let (rows, separator) = sheet::read(path, |rows| header(rows).1.iter().flatten().count())?;
        let (header, columns) = header(&rows);
        let cannot = || format!("{}, the roster", path.display());
        if columns.iter().flatten().next().is_none() {
            bail!(
                "{}: no row names a column of names, ids or addresses. Put such a row above the students, for example: Name,Email",
                cannot()
            );
        }
        let mut people: Vec<Person> = Vec::new();
        for (i, row) in rows.iter().enumerate().skip(header.map_or(0, |i| i + 1)) {
            // Who is in two sections may stand there twice.
            let is_new = |one: &Person| {
                let is_same = |other: &Person| other.clues == one.clues && other.names == one.names;
                one.clues.is_empty() || !people.iter().any(is_same)
            };
            let one = person(i, row, &columns).filter(is_new);
            people.extend(one);
        }
        // A word alone, below students of whom more is known, is a title such as "Total".
        let known = |one: &Person| one.clues.len() + one.names.len();
        while people
            .last()
            .is_some_and(|one| known(one) == 1 && !one.name.contains(is_digit))
            && known(&people[0]) > 1
        {
            people.pop();
        }
        ensure!(
            !people.is_empty(),
            "{}: there are no students in it",
            cannot()
        );
        let parts = |one: &Person| {
            one.address()?
                .split_once('@')
                .map(|(login, domain)| (login.to_string(), domain.to_string()))
        };
        let domains: HashSet<String> = people
            .iter()
            .filter_map(parts)
            .map(|(_, domain)| domain)
            .collect();
        let has_logins = people
            .iter()
            .any(|one| one.clues.iter().any(|(kind, _)| *kind == Kind::Login));
        if domains.len() == 1 && !has_logins {
            // All have an address of one university: what stands in front of it is the login there.
            for one in &mut people {
                let login = parts(one).map(|(login, _)| (Kind::Login, login));
                one.clues.extend(login);
            }
        }
        for i in 0..people.len() {
            let is_same =
                |j: &usize| people[*j].name.to_lowercase() == people[i].name.to_lowercase();
            let others: Vec<usize> = (i..people.len()).filter(is_same).collect();
            for (number, j) in others.iter().enumerate().filter(|_| others.len() > 1) {
                let known = people[*j].clues.first().map(|(_, text)| file_name(text));
                people[*j].name +=
                    &format!(" ({})", known.unwrap_or_else(|| (number + 1).to_string()));
            }
        }
        let names: Vec<String> = header
            .iter()
            .flat_map(|i| &rows[*i])
            .map(|name| letters(name))
            .collect();
        let points =
            systems::points(&names).or_else(|| Some((maximum(&rows[people[0].row..])?, "")));
        Ok(Roster {
            people,
            rows,
            separator,
            header,
            points,
        })
    }

    /// The students who are called so: by a name, an address, a login or an id.
    pub fn named(&self, text: &str) -> Vec<usize> {
        let exact = self.people.iter().position(|person| person.name == text);
        exact.map_or_else(|| self.by(Kind::Whole, text), |one| vec![one])
    }

    /// Whether a file can be called like this because a student or a group is. A number is rather that of a section.
    pub fn has(&self, name: &str) -> bool {
        let is_known = || {
            !self.named(name).is_empty()
                || !self.members(&[(Kind::Whole, name.to_string())]).is_empty()
        };
        name.contains(char::is_alphabetic) && is_known()
    }

    fn by(&self, kind: Kind, clue: &str) -> Vec<usize> {
        let (name, text) = (letters(clue), plain(clue));
        let is = |person: &Person| {
            let is_same =
                |(known, other): &Clue| (*known == kind || kind == Kind::Whole) && *other == text;
            [Kind::Name, Kind::Whole].contains(&kind) && person.names.contains(&name)
                || person.clues.iter().any(is_same)
        };
        (0..self.people.len())
            .filter(|i| is(&self.people[*i]))
            .collect()
    }

    /// The students of the group that is called so.
    pub fn members(&self, clues: &[Clue]) -> Vec<usize> {
        let names = clues
            .iter()
            .filter(|(kind, _)| [Kind::Name, Kind::Whole].contains(kind));
        let names: Vec<String> = names
            .map(|(_, name)| letters(name))
            .filter(|name| !name.is_empty())
            .collect();
        (0..self.people.len())
            .filter(|i| names.contains(&self.people[*i].group))
            .collect()
    }

    /// For each author of the hand-ins of one system, the students who can be meant.
    ///
    /// A number or a login of this system may be another student's in the roster, or a group's. So those count only if most are found by
    /// them, with the right names. Who is then not found by them is not in the roster, whatever the name.
    pub fn find(&self, system: &System, authors: &[&Vec<Clue>]) -> Vec<Vec<usize>> {
        let known = |author: &[Clue], kind| {
            author
                .iter()
                .find(|clue| clue.0 == kind)
                .map(|clue| clue.1.clone())
        };
        // Moodle can write a group's name before each student's: "Lab group 2-Anna Bell".
        let has_groups = authors
            .iter()
            .all(|author| known(author, Kind::Name).is_some_and(|name| name.contains('-')));
        let found = |author: &[Clue], kind| -> Option<Vec<usize>> {
            let clue = known(author, kind)?;
            let ends = clue
                .match_indices('-')
                .filter(|_| has_groups && kind == Kind::Name);
            let mut all = iter::once(&clue[..]).chain(ends.map(|(i, _)| &clue[i + 1..]));
            all.find_map(|clue| Some(self.by(kind, clue)).filter(|found| !found.is_empty()))
                .or(Some(Vec::new()))
        };
        let most = |kind: Kind, is_right: &dyn Fn(&[Clue], usize) -> bool| {
            let all: Vec<(&Vec<Clue>, Vec<usize>)> = authors
                .iter()
                .filter_map(|author| Some((*author, found(author, kind)?)))
                .collect();
            let right = all
                .iter()
                .filter(|(author, found)| matches!(found[..], [one] if is_right(author, one)));
            2 * right.count() > all.len().min(self.people.len())
        };
        let is_right = |author: &[Clue], one: usize| {
            self.people[one].names.is_empty()
                || found(author, Kind::Name).is_none_or(|named| named.contains(&one))
        };
        let mut kinds = vec![Kind::Address, Kind::Id, Kind::Login];
        kinds.retain(|kind| !(system.has_own_ids && *kind == Kind::Id) && most(*kind, &is_right));
        kinds.extend([Kind::Name, Kind::Whole]);
        let one = |author: &&Vec<Clue>| {
            let by_address = found(author, Kind::Address).filter(|found| !found.is_empty());
            by_address
                .or_else(|| kinds.iter().find_map(|kind| found(author, *kind)))
                .unwrap_or_default()
        };
        authors.iter().map(one).collect()
    }

    /// The names of the columns.
    fn names(&self) -> &[String] {
        self.header.map_or(&[], |i| &self.rows[i])
    }

    /// The column for the points: the one whose name begins so or, without a name, the one that the system has for them. None: a new one.
    fn column(&self, name: Option<&str>) -> Result<Option<usize>> {
        let Some(name) = name else {
            return Ok(self
                .points
                .and_then(|(before, new)| before.checked_sub(1).filter(|_| new.is_empty())));
        };
        let names = || self.names().iter().map(|name| name.trim());
        let fitting: Vec<usize> = (0..)
            .zip(names())
            .filter(|(_, other)| other.starts_with(name))
            .map(|(i, _)| i)
            .collect();
        match (names().position(|other| other == name), &fitting[..]) {
            (Some(at), _) => Ok(Some(at)),
            (_, [at]) => Ok(Some(*at)),
            (_, []) => bail!("--column {name}: no column of the roster begins so"),
            _ => bail!("--column {name}: several columns of the roster begin so"),
        }
    }

    /// The points that the column can have, if the grade book says so.
    pub fn maximum(&self, column: Option<&str>) -> Option<f64> {
        let at = self.column(column).ok()??;
        // Brightspace and Blackboard: "<Numeric MaxPoints:60>", "[Total Pts: 60 Score]".
        let form = Regex::new(r"(?:MaxPoints:|Total Pts: )\D*(\d+(\.\d+)?)").ok()?;
        let named = || Some(form.captures(self.names().get(at)?)?[1].to_string());
        let canvas = || {
            self.rows
                .iter()
                .find(|row| is_points_possible(row))?
                .get(at)
                .cloned()
        };
        let moodle = || {
            self.rows[self.people[0].row]
                .get(at + 1)
                .filter(|_| self.points == Some((at + 1, "")))
                .cloned()
        };
        named()
            .or_else(canvas)
            .or_else(moodle)?
            .trim()
            .replace(',', ".")
            .parse()
            .ok()
    }

    /// The table with the points of `lab` in this column ([`Roster::column`]). `worth`: the points that can be earned.
    pub fn filled(
        &self,
        column: Option<&str>,
        lab: &str,
        worth: f64,
        points: &[Option<f64>],
    ) -> Result<Vec<u8>> {
        let mut rows = self.rows.clone();
        let at = self.column(column)?.unwrap_or_else(|| {
            let end = || (rows.iter().map(Vec::len).max().unwrap_or_default(), "@");
            let (at, name) = self.points.unwrap_or_else(end);
            for row in &mut rows {
                row.resize(row.len().max(at), String::new());
                row.insert(
                    at,
                    if is_points_possible(row) {
                        worth.to_string()
                    } else {
                        String::new()
                    },
                );
            }
            if let Some(i) = self.header {
                rows[i][at] = name.replace('@', lab);
            }
            at
        });
        for (one, points) in self.people.iter().zip(points) {
            if let Some(points) = points {
                let row = &mut rows[one.row];
                row.resize(row.len().max(at + 1), String::new());
                row[at] = points.to_string();
            }
        }
        let mut writer = csv::WriterBuilder::new()
            .flexible(true)
            .delimiter(self.separator)
            .from_writer(Vec::new());
        rows.iter().try_for_each(|row| writer.write_record(row))?;
        writer.into_inner().context("cannot write the table")
    }
}

/// The row with the names of the columns, and what each column is about. Autolab's roster has no such row.
fn header(rows: &Rows) -> (Option<usize>, Vec<Option<Column>>) {
    let about = |row: &Vec<String>| -> Vec<Option<Column>> {
        row.iter()
            .map(|name| systems::column(&letters(name)))
            .collect()
    };
    let says = |columns: &Vec<Option<Column>>| {
        columns
            .iter()
            .flatten()
            .filter(|column| ![Column::Status, Column::Group].contains(column))
            .count()
    };
    let first = rows.iter().take(20).map(about).enumerate();
    let best = first
        .rev()
        .max_by_key(|(_, columns)| says(columns))
        .filter(|(_, columns)| says(columns) > 0);
    let width = rows.iter().map(Vec::len).max().unwrap_or_default();
    let known = |at: Option<usize>| match at.and_then(|i| Some((i, rows.get(i)?))) {
        Some((i, names)) => with_forms(&rows[i + 1..], about(names)),
        None => with_forms(rows, vec![None; width]),
    };
    let unnamed = || {
        [None, Some(0)]
            .into_iter()
            .find(|at| says(&known(*at)) > 0)
            .flatten()
    };
    let at = best.map(|(i, _)| i).or_else(unnamed);
    (at, known(at))
}

/// What the columns are about, if their names are in another language: Moodle has a number of each participant, and then the name. An address
/// is one anywhere.
fn with_forms(rows: &[Vec<String>], mut columns: Vec<Option<Column>>) -> Vec<Option<Column>> {
    let all = |i: usize, is: fn(&str) -> bool| {
        let cells = rows
            .iter()
            .filter_map(|row| row.get(i))
            .map(|cell| cell.trim());
        let cells: Vec<&str> = cells.filter(|cell| !cell.is_empty()).collect();
        let different: HashSet<&&str> = cells.iter().filter(|cell| is(cell)).collect();
        !cells.is_empty() && different.len() == cells.len()
    };
    if columns.len() > 1 && columns[0].is_none() && all(0, |cell| participant(cell).is_some()) {
        columns[0] = Some(Column::Is(Kind::Id));
        columns[1] = columns[1].or(Some(Column::Is(Kind::Name)));
    }
    if !columns.contains(&Some(Column::Is(Kind::Address)))
        && let Some(i) = (0..columns.len()).find(|i| columns[*i].is_none() && all(*i, is_address))
    {
        columns[i] = Some(Column::Is(Kind::Address));
    }
    columns
}

/// The column that says the same maximum for each participant of Moodle, as "60.00" or "60,00".
fn maximum(rows: &[Vec<String>]) -> Option<usize> {
    let form = Regex::new(r"^\d+[.,]\d\d$").ok()?;
    let is_participant =
        |row: &&Vec<String>| row.first().is_some_and(|cell| participant(cell).is_some());
    let rows: Vec<&Vec<String>> = rows.iter().filter(is_participant).collect();
    let is_same = |i: &usize| rows.iter().all(|row| row.get(*i) == rows[0].get(*i));
    (3..rows.first()?.len()).find(|i| form.is_match(&rows[0][*i]) && is_same(i))
}

/// The student in this row, if there is one.
fn person(i: usize, row: &[String], columns: &[Option<Column>]) -> Option<Person> {
    let cells = || {
        row.iter()
            .zip(columns)
            .filter_map(|(cell, column)| Some((cell.trim(), (*column)?)))
    };
    let of = |wanted: Column| {
        cells()
            .find(|(cell, column)| *column == wanted && !cell.is_empty())
            .map(|(cell, _)| cell)
    };
    let parts = [of(Column::First), of(Column::Last)]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(" ");
    let mut name = of(Column::Is(Kind::Name)).map_or(parts, str::to_string);
    let mut clues: Vec<Clue> = Vec::new();
    for (cell, column) in cells().filter(|(cell, _)| !cell.is_empty()) {
        if let Column::Is(kind) = column
            && kind != Kind::Name
        {
            let number = participant(cell).filter(|_| kind == Kind::Id);
            clues.extend(
                number
                    .into_iter()
                    .chain([cell])
                    .map(|text| (kind, plain(text))),
            );
        }
    }
    // ILIAS: "Bell, Anna [anna.bell]".
    if let Some((own, login)) = name
        .strip_suffix(']')
        .and_then(|name| name.rsplit_once(" ["))
    {
        clues.push((Kind::Login, plain(login)));
        name = own.to_string();
    }
    let known = cells().find(|(cell, column)| matches!(column, Column::Is(_)) && !cell.is_empty());
    let called = if name.is_empty() {
        known?.0.to_string()
    } else {
        name.clone()
    };
    let in_each_order = |name: &String| -> Vec<String> {
        let words: Vec<String> = name
            .split([' ', ','])
            .map(letters)
            .filter(|word| !word.is_empty())
            .collect();
        (0..words.len())
            .map(|i| [&words[i..], &words[..i]].concat().concat())
            .collect()
    };
    let names: HashSet<String> = [name.clone(), spelled_out(&name)]
        .iter()
        .flat_map(in_each_order)
        .collect();
    // Canvas adds these.
    if is_points_possible(row) || names.contains("teststudent") {
        return None;
    }
    let group = of(Column::Group).map(letters).unwrap_or_default();
    let late = of(Column::Status).and_then(|status| lateness(status, row));
    Some(Person {
        name: file_name(&called),
        clues,
        names,
        group,
        row: i,
        late,
    })
}

/// What Moodle's status says, in any language: "Submitted for grading - 2 days 3 hours late". Of who has handed in nothing, it says the same,
/// but then no cell has a date.
fn lateness(status: &str, row: &[String]) -> Option<Late> {
    let has_year = |text: &str| text.split(|c| !is_digit(c)).any(|number| number.len() == 4);
    let is_late = |part: &&str| {
        let is_duration = part.contains(is_digit) && !part.contains(':') && !has_year(part);
        part.ends_with(" late") || is_duration && row.iter().any(|cell| has_year(cell))
    };
    // A spreadsheet may have made the sign longer.
    let late = status
        .replace('–', "-")
        .split(" - ")
        .skip(1)
        .find(is_late)?
        .to_lowercase();
    let days = DURATION
        .as_ref()?
        .captures(&late)
        .and_then(|parts| match parts.name("day") {
            // "2 days 3 hours" are three days that have begun.
            Some(day) => parts["count"]
                .parse()
                .ok()
                .map(|days: u32| days + u32::from(late[day.end()..].contains(is_digit))),
            None => Some(if parts.name("year").is_some() { 365 } else { 1 }),
        });
    Some(Late { days })
}

/// The number of a participant, which Moodle writes behind a word: "Participant 123", and in other languages "Teilnehmer/in123".
fn participant(cell: &str) -> Option<&str> {
    let word = cell.trim_end_matches(is_digit);
    let is_long = word.len() > 7 && word.len() < cell.len() && !word.contains(is_digit);
    is_long.then(|| &cell[word.len()..])
}

/// Canvas says in the first rows how many points there are.
fn is_points_possible(row: &[String]) -> bool {
    row.first()
        .is_some_and(|cell| cell.trim() == "Points Possible")
}

/// Whether a word is an e-mail address. A name such as "@Zoë" is none.
pub fn is_address(word: &str) -> bool {
    let (name, domain) = word.split_once('@').unwrap_or_default();
    !name.is_empty() && domain.contains('.') && !word.contains([',', ';', '"', ' ', '\t'])
}

fn is_digit(c: char) -> bool {
    c.is_ascii_digit()
}

/// An id, a login or an address as it is compared. Brightspace writes "#123", and some spreadsheets 123.0.
fn plain(text: &str) -> String {
    let text = text.trim().nfkc().collect::<String>().to_lowercase();
    let number = text
        .strip_suffix(".0")
        .filter(|number| number.bytes().all(|byte| byte.is_ascii_digit()));
    number.unwrap_or(&text).trim_start_matches('#').to_string()
}

/// A name as it is compared: its letters and digits, without accents, which systems write in different ways or leave out.
fn letters(text: &str) -> String {
    text.nfkd()
        .filter(|c| c.is_alphanumeric())
        .flat_map(char::to_lowercase)
        .collect()
}

/// A name as ILIAS writes it, with two letters for an umlaut.
fn spelled_out(name: &str) -> String {
    let pairs = [
        ("ä", "ae"),
        ("ö", "oe"),
        ("ü", "ue"),
        ("ß", "ss"),
        ("Ä", "Ae"),
        ("Ö", "Oe"),
        ("Ü", "Ue"),
    ];
    pairs
        .iter()
        .fold(name.nfc().collect(), |name: String, (one, two)| {
            name.replace(one, two)
        })
}

/// A name with which a file can be called.
pub fn file_name(name: &str) -> String {
    let name = name.replace(|c: char| c == '/' || c.is_control(), "_");
    let end = name
        .char_indices()
        .map(|(i, _)| i)
        .find(|i| *i >= 150)
        .unwrap_or(name.len());
    let name = name[..end].trim_start_matches('.');
    if name.is_empty() {
        "_".to_string()
    } else {
        name.to_string()
    }
}
