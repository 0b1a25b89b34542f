//! The course systems. To add one, add its entry to [`SYSTEMS`].

use Column::{First, Group, Is, Last, Status};
use Kind::{Address, Id, Login, Name};
use regex_lite::Regex;
use std::sync::LazyLock;

/// What can be known of a student.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Address,
    Login,
    Id,
    Name,
    /// The name of a file that somebody has given it: whatever the student is called.
    Whole,
}

/// What a column of a roster is about.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Column {
    Is(Kind),
    /// A part of the name.
    First,
    Last,
    /// Hands in together.
    Group,
    /// Moodle: "Submitted for grading - 2 days 3 hours late".
    Status,
}

#[derive(Debug)]
pub struct System {
    pub name: &'static str,
    /// The form of the names that it gives to what it exports. The groups `address`, `login`, `id` and `name` say whose it is, `attempt` tells the
    /// hand-ins of a student apart, `late` is there if it is late, `file` is a number that no other file has, and files beside the hand-ins say
    /// who `who` is.
    form: &'static str,
    /// True if `id` is a number of its own, which its rosters do not have.
    pub has_own_ids: bool,
    /// The columns of its rosters, by their names without blanks, signs and accents.
    columns: &'static [(Column, &'static str)],
    /// The names of the column in its grade book that the points stand before, and what it calls a new column for the points of the lab `@`.
    /// Empty: its grade book has one already.
    points: (&'static str, &'static str),
}

/// What people collect and write themselves.
pub const BY_HAND: System = System {
    name: "",
    form: "",
    has_own_ids: false,
    columns: &[
        (Is(Name), "student name fullname studentname"),
        (First, "firstname givenname vorname prenom nombre"),
        (
            Last,
            "lastname surname familyname nachname nom nomdefamille apellidos",
        ),
        (
            Is(Address),
            "email emailaddress mail emailadresse adressedecourriel correoelectronico",
        ),
        (Is(Login), "username login loginid userid netid anmeldename"),
        (
            Is(Id),
            "id sid studentid studentnumber idnumber matrikelnummer",
        ),
        (
            Group,
            "group groupname team gruppe groupe grupo gruppo groep grupp grup",
        ),
    ],
    points: ("", "@"),
};

pub static SYSTEMS: [System; 10] = [
    BY_HAND,
    System {
        name: "Autolab",
        form: r"^(?<address>[^@]+@[^_]+)_(?<attempt>\d+)_.",
        ..BY_HAND
    },
    System {
        name: "Blackboard",
        form: r"^(?<who>.+)_attempt_(?<attempt>\d{4}(-\d\d){5})(_.+|\.txt)$",
        ..BY_HAND
    },
    System {
        name: "Brightspace",
        form: r"^(?<id>\d+)-\d+ - (?<name>.+?)( ?- (?<attempt>[^-]*\d{4}[^-]*?))?( - .+)?$",
        has_own_ids: true,
        columns: &[(Is(Id), "orgdefinedid")],
        points: ("endoflineindicator", "@ Points Grade"),
    },
    System {
        name: "Canvas",
        form: r"^((?<name>.+?)_)??(?<late>LATE_)?(?<id>\d+|anon_[0-9A-Za-z]+)_((?<file>\d{3,})_.+|text\.html|link\.html)$",
        columns: &[(Is(Login), "sisloginid"), (Is(Id), "sisuserid")],
        ..BY_HAND
    },
    // The names of its clones begin with that of the assignment.
    System {
        name: "GitHub Classroom",
        columns: &[(Is(Login), "githubusername"), (Is(Id), "identifier")],
        ..BY_HAND
    },
    System {
        name: "Gradescope",
        form: r"^(?<who>submission_\d+)$",
        ..BY_HAND
    },
    // In its names, `_` stands for most letters that are not ASCII. Such a name says nothing, and the login is enough.
    System {
        name: "ILIAS",
        form: r"^((?<name>[^_\d]+_[^_\d]+)|\D+_\D+)_(?<login>[^_].*)_(?<id>\d{3,})$",
        has_own_ids: true,
        ..BY_HAND
    },
    // A group's hand-in has its name, and the one of those without a group has no number.
    System {
        name: "Moodle",
        form: r"^(?<name>.+?)(_(?<id>\d+))?_assignsubmission_",
        columns: &[
            (
                Is(Id),
                "identificador identifiant identificativo identificatie identifierare",
            ),
            (
                Is(Name),
                "vollstandigername nomcomplet nombrecompleto nomecompleto volledigenaam",
            ),
            (Status, "status estado estat statut stato"),
        ],
        points: (
            "maximumgrade bestwertung calificacionmaxima notemaximale notamaxima valutazionemassima",
            "",
        ),
        ..BY_HAND
    },
    // It exports a folder for each student, with a folder for each version.
    System {
        name: "Submitty",
        ..BY_HAND
    },
];

/// The forms of the names that systems give to what they export.
pub static FORMS: LazyLock<Vec<(&System, Regex)>> = LazyLock::new(|| {
    let systems = SYSTEMS.iter().filter(|system| !system.form.is_empty());
    systems
        .filter_map(|system| Some((system, Regex::new(system.form).ok()?)))
        .collect()
});

/// The system with this name.
pub fn system(name: &str) -> &'static System {
    SYSTEMS
        .iter()
        .find(|system| system.name == name)
        .unwrap_or(&SYSTEMS[0])
}

/// What a column with this name is about. The name has no blanks, signs and accents.
pub fn column(name: &str) -> Option<Column> {
    let mut columns = SYSTEMS.iter().flat_map(|system| system.columns);
    columns
        .find(|(_, names)| names.split(' ').any(|one| one == name))
        .map(|(column, _)| *column)
}

/// The column that the points of a grade book stand before, and what its system calls a new one there ([`System::points`]).
pub fn points(names: &[String]) -> Option<(usize, &'static str)> {
    let all = SYSTEMS.iter().flat_map(|system| {
        system
            .points
            .0
            .split(' ')
            .map(|name| (name, system.points.1))
    });
    let mut all = all.filter(|(name, _)| !name.is_empty());
    all.find_map(|(before, new)| Some((names.iter().position(|name| name == before)?, new)))
}
