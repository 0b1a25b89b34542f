//! The course systems: how each one names its exported files and its grade book's columns.

use crate::model::identifier::Kind::{self, Email, Id, Login, Name};
use crate::model::identifier::normalize_name;
use RosterColumn::{FirstName, Group, Identifier, LastName, Status};
use regex_lite::Regex;
use std::sync::LazyLock;

/// The meaning of a roster's column.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum RosterColumn {
    Identifier(Kind),
    FirstName,
    LastName,
    /// The name of a group that submits together.
    Group,
    /// Moodle's status, such as "Submitted for grading - 2 days 3 hours late".
    Status,
}

/// A course system, also known as a learning management system (LMS).
#[derive(Debug, PartialEq)]
pub struct CourseSystem {
    pub name: &'static str,
    /// A regular expression for the names of the exported files, with these optional groups:
    ///
    /// - `email`, `login`, `id` and `name` identify the author.
    /// - `key` is the key under which the export's metadata lists the authors.
    /// - `attempt` is a number or a time that orders one student's submissions.
    /// - `late` matches if the submission is late.
    /// - `file` is a number that identifies the file. A group's members may each have a copy.
    file_pattern: &'static str,
    /// Whether the ID in an exported file's name is internal to the course system. Such an ID
    /// cannot be looked up in a roster.
    pub has_internal_ids: bool,
    /// Whether the export marks every late submission, so that an unmarked one is on time.
    pub marks_late_submissions: bool,
    /// Whether the export numbers an account's uploads in the order in which they arrived.
    pub has_sequential_upload_numbers: bool,
    /// The columns of this system's rosters. Each entry has a column's meaning and a
    /// space-separated list of its possible headers, in lowercase and without spaces or
    /// punctuation.
    columns: &'static [(RosterColumn, &'static str)],
}

/// The stand-in for a course system if the instructor collected the files or wrote the roster by
/// hand. It also supplies the default values for the real systems.
pub const COLLECTED_BY_HAND: CourseSystem = CourseSystem {
    name: "Collected by hand",
    file_pattern: "",
    has_internal_ids: false,
    marks_late_submissions: false,
    has_sequential_upload_numbers: false,
    columns: &[
        (Identifier(Name), "student name fullname studentname"),
        (FirstName, "firstname givenname vorname prenom nombre"),
        (LastName, "lastname surname familyname nachname"),
        (LastName, "nom nomdefamille apellidos"),
        (Identifier(Email), "email emailaddress mail emailadresse"),
        (Identifier(Email), "adressedecourriel correoelectronico"),
        (Identifier(Login), "username login loginid userid netid"),
        (Identifier(Login), "anmeldename"),
        (Identifier(Id), "id sid studentid studentnumber idnumber"),
        (Identifier(Id), "matrikelnummer"),
        (Group, "group groupname team gruppe groupe grupo gruppo"),
        (Group, "groep grupp grup"),
    ],
};

impl Default for &CourseSystem {
    fn default() -> Self {
        &COLLECTED_BY_HAND
    }
}

/// The systems whose uploads can be git repositories.
pub const SYSTEMS_WITH_CLONES: [&CourseSystem; 2] = [&COLLECTED_BY_HAND, &GITHUB_CLASSROOM];

pub const AUTOLAB: CourseSystem = CourseSystem {
    name: "Autolab",
    file_pattern: r"^(?<email>[^@]+@[^_]+)_(?<attempt>\d+)_.",
    has_sequential_upload_numbers: true,
    ..COLLECTED_BY_HAND
};

pub const BLACKBOARD: CourseSystem = CourseSystem {
    name: "Blackboard",
    file_pattern: r"^(?<key>.+)_attempt_(?<attempt>\d{4}(-\d\d){5})(_.+|\.txt)$",
    ..COLLECTED_BY_HAND
};

const BRIGHTSPACE: CourseSystem = CourseSystem {
    name: "Brightspace",
    file_pattern: r"^(?<id>\d+)-\d+ - (?<name>.+?)( ?- (?<attempt>[^-]*\d{4}[^-]*?))?( - .+)?$",
    has_internal_ids: true,
    columns: &[(Identifier(Id), "orgdefinedid")],
    ..COLLECTED_BY_HAND
};

pub const CANVAS: CourseSystem = CourseSystem {
    name: "Canvas",
    file_pattern: concat!(
        r"^((?<name>.+?)_)??(?<late>LATE_)?(?<id>\d+|anon_[0-9A-Za-z]+)_",
        r"((?<file>\d{3,})_.+|text\.html|link\.html)$"
    ),
    marks_late_submissions: true,
    has_sequential_upload_numbers: true,
    columns: &[
        (Identifier(Login), "sisloginid"),
        (Identifier(Id), "sisuserid"),
    ],
    ..COLLECTED_BY_HAND
};

/// GitHub Classroom exports git clones whose names start with the assignment's name. It therefore
/// has no fixed file name pattern.
pub const GITHUB_CLASSROOM: CourseSystem = CourseSystem {
    name: "GitHub Classroom",
    columns: &[
        (Identifier(Login), "githubusername"),
        (Identifier(Id), "identifier"),
    ],
    ..COLLECTED_BY_HAND
};

pub const GRADESCOPE: CourseSystem = CourseSystem {
    name: "Gradescope",
    file_pattern: r"^(?<key>submission_\d+)$",
    ..COLLECTED_BY_HAND
};

/// ILIAS exports one folder per student. In the folder's name, it replaces most non-ASCII letters
/// with `_`. The pattern captures only the login and the ID from a name that is mangled in this
/// way.
pub const ILIAS: CourseSystem = CourseSystem {
    name: "ILIAS",
    file_pattern: r"^((?<name>[^_\d]+_[^_\d]+)|\D+_\D+)_(?<login>[^_].*)_(?<id>\d{3,})$",
    has_internal_ids: true,
    marks_late_submissions: true,
    ..COLLECTED_BY_HAND
};

/// Moodle names a submission after its student or group, followed by that author's number. Moodle's
/// default group has no number.
pub const MOODLE: CourseSystem = CourseSystem {
    name: "Moodle",
    file_pattern: r"^(?<name>.+?)(_(?<id>\d+))?_assignsubmission_",
    columns: &[
        (Identifier(Id), "identificador identifiant identificativo"),
        (Identifier(Id), "identificatie identifierare"),
        (Identifier(Name), "vollstandigername volledigenaam"),
        (Identifier(Name), "nomcomplet nombrecompleto nomecompleto"),
        (Status, "status estado estat statut stato"),
    ],
    ..COLLECTED_BY_HAND
};

/// Submitty exports one folder per student, which has a subfolder for each version.
pub const SUBMITTY: CourseSystem = CourseSystem {
    name: "Submitty",
    has_sequential_upload_numbers: true,
    ..COLLECTED_BY_HAND
};

pub static COURSE_SYSTEMS: [CourseSystem; 10] = [
    COLLECTED_BY_HAND,
    AUTOLAB,
    BLACKBOARD,
    BRIGHTSPACE,
    CANVAS,
    GITHUB_CLASSROOM,
    GRADESCOPE,
    ILIAS,
    MOODLE,
    SUBMITTY,
];

/// A course system with the compiled pattern for its file names.
#[derive(Clone)]
pub struct ExportFormat {
    pub system: &'static CourseSystem,
    pub pattern: Regex,
}

/// The formats of all systems that have a fixed pattern.
pub static EXPORT_FORMATS: LazyLock<Vec<ExportFormat>> = LazyLock::new(|| {
    COURSE_SYSTEMS
        .iter()
        .filter(|system| !system.file_pattern.is_empty())
        .map(|system| ExportFormat {
            system,
            pattern: Regex::new(system.file_pattern).expect("the pattern is valid"),
        })
        .collect()
});

/// Another way to read the name of a file from Canvas, in which the author is a group whose name
/// ends in a number. `team_1_23_456_raft.rs` is then by `team_1`, and not by `team` with the ID 1.
pub static CANVAS_NUMBERED_GROUP: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = concat!(
        r"^(?<name>(.+?_)??(?<number>\d+))_(?<id>\d+)_",
        r"((?<file>\d{3,})_.+|text\.html|link\.html)$"
    );
    Regex::new(pattern).expect("the pattern is valid")
});

/// Splits the `name` of a file that Canvas exported into Canvas's number for the file and the
/// file's original name. `author` is the author's name within it, if it has one.
pub fn split_canvas_name<'a>(name: &'a str, author: Option<&str>) -> Option<(i64, &'a str)> {
    let format = EXPORT_FORMATS.iter().find(|one| *one.system == CANVAS)?;
    let patterns = [&format.pattern, &*CANVAS_NUMBERED_GROUP].into_iter();
    let mut readings = patterns.filter_map(|pattern| pattern.captures(name));
    let groups = readings.find(|groups| groups.name("name").map(|one| one.as_str()) == author)?;
    let number = groups.name("file")?;
    Some((number.as_str().parse().ok()?, &name[number.end() + 1..]))
}

/// Returns the meaning of the column with this normalized header.
pub fn column_with_header(header: &str) -> Option<RosterColumn> {
    COURSE_SYSTEMS
        .iter()
        .flat_map(|system| system.columns)
        .find(|(_, headers)| headers.split(' ').any(|known| known == header))
        .map(|(column, _)| *column)
}

/// Returns the column whose normalized header is `name`.
pub fn find_column(header: &[String], name: &str) -> Option<usize> {
    header.iter().position(|cell| normalize_name(cell) == name)
}
