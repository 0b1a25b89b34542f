//! Matches submissions to students, using only the export and the roster.

use crate::import::roster::Roster;
use crate::model::identifier::{Author, Kind, is_email, normalize_name, to_file_name};
use crate::model::indexes_where;
use crate::model::lms::{self, COURSE_SYSTEMS, CourseSystem};
use crate::model::submission::Submission;
use std::collections::{BTreeMap, HashSet};

/// The students of a class. Without a roster, there is one for each account in the export.
pub struct Class<'a> {
    pub roster: Option<&'a Roster>,
    pub members: Vec<Member>,
}

/// A student in the class, who gets one row in the score table. Without a roster, a member is an
/// account, which may belong to a group.
pub struct Member {
    pub name: String,
    /// The member's email addresses. There can be several if the member is a group's account.
    pub emails: Vec<String>,
}

/// The conclusion that a certain student made a submission, or may have made it.
#[derive(Clone)]
pub struct AuthorClaim {
    pub student: usize,
    /// The submission's author as the course system names it. This distinguishes two people who
    /// have the same name.
    pub account: String,
    /// What the match is based on, such as "login". The ledger shows it.
    pub source: String,
    /// Whether the match is unambiguous. It is false if the author's identifiers fit several
    /// students.
    pub is_certain: bool,
}

impl<'a> Class<'a> {
    pub fn new(roster: Option<&'a Roster>, submissions: &[Submission]) -> Class<'a> {
        let mut members = Vec::new();
        if let Some(roster) = roster {
            members.extend(roster.students.iter().map(|student| Member {
                name: student.name.clone(),
                emails: student.email().into_iter().map(str::to_string).collect(),
            }));
        } else {
            let accounts: BTreeMap<String, &str> = submissions
                .iter()
                .map(|one| (to_file_name(&one.account), one.account.as_str()))
                .collect();
            for (name, account) in accounts {
                let emails = account.split(' ').filter(|word| is_email(word));
                let emails = emails.map(str::to_string).collect();
                members.push(Member { name, emails });
            }
        }
        Class { roster, members }
    }

    /// Returns the indexes of the students who match `text`, which is a name, a login, an ID or an
    /// email address that the instructor typed.
    pub fn find(&self, text: &str) -> Vec<usize> {
        if let Some(roster) = self.roster {
            return roster.find(text);
        }
        // Without a roster, the members are sorted by name.
        if let Ok(index) = self
            .members
            .binary_search_by_key(&text, |member| &member.name)
        {
            return vec![index];
        }
        let name = normalize_name(text);
        indexes_where(&self.members, |member| normalize_name(&member.name) == name)
    }

    /// Returns, for each submission, the students who made it or may have made it.
    pub fn match_submissions(&self, submissions: &[Submission]) -> Vec<Vec<AuthorClaim>> {
        let Some(roster) = self.roster else {
            return submissions
                .iter()
                .map(|s| self.claim_by_account(s))
                .collect();
        };
        let mut claims = vec![Vec::new(); submissions.len()];
        for system in &COURSE_SYSTEMS {
            let matcher = RosterMatcher::new(roster, system, submissions);
            for (submission, claims) in submissions.iter().zip(&mut claims) {
                if let Some(student) = submission.placeholder_for_student {
                    *claims = vec![AuthorClaim {
                        student,
                        account: String::new(),
                        source: "the roster".to_string(),
                        is_certain: true,
                    }];
                } else if submission.system == system {
                    *claims = matcher.claims(submission);
                }
            }
        }
        claims
    }

    /// Returns the students who could have made an `upload` that matches nobody. Another email
    /// address, ID or login rules a student out, unless the names are the same.
    pub fn find_possible_authors(&self, upload: &Submission, all: &[Submission]) -> Vec<usize> {
        let Some(roster) = self.roster else {
            return Vec::new();
        };
        let mut students = Vec::from_iter(0..self.members.len());
        let matcher = RosterMatcher::new(roster, upload.system, all);
        for author in &upload.authors {
            let namesakes = matcher.look_up(author, Kind::Name).unwrap_or_default();
            let mut kinds = vec![Kind::Email, Kind::Id, Kind::Login];
            kinds.retain(|kind| *kind == Kind::Email || matcher.trusted_kinds.contains(kind));
            kinds.retain(|&kind| author.get(kind).is_some());
            students.retain(|&student| {
                let is_unknown = |&kind: &Kind| roster.students[student].identifier(kind).is_none();
                namesakes.contains(&student) || kinds.iter().all(is_unknown)
            });
        }
        students
    }

    fn claim_by_account(&self, submission: &Submission) -> Vec<AuthorClaim> {
        let students = self.find(&to_file_name(&submission.account));
        let to_claim = |student| AuthorClaim {
            student,
            account: String::new(),
            source: "name in the export".to_string(),
            is_certain: true,
        };
        students.into_iter().map(to_claim).collect()
    }
}

/// Looks up the authors of one course system's submissions in the roster.
struct RosterMatcher<'a> {
    roster: &'a Roster,
    system: &'a CourseSystem,
    /// Whether every author's name seems to start with the name of a group, as in Moodle's "Lab
    /// group 2-Anna Bell".
    has_group_prefixes: bool,
    /// The kinds of identifiers that can be used to look up an author in the roster, most reliable
    /// first.
    trusted_kinds: Vec<Kind>,
}

impl<'a> RosterMatcher<'a> {
    fn new(roster: &'a Roster, system: &'a CourseSystem, all: &[Submission]) -> RosterMatcher<'a> {
        let mut authors: Vec<&Author> = all
            .iter()
            .filter(|submission| submission.system == system)
            .flat_map(|submission| &submission.authors)
            .collect();
        // Count each author once, however many uploads the author has.
        let mut labels = HashSet::new();
        authors.retain(|author| labels.insert(author.label()));
        let has_prefix = |author: &&Author| author.get(Kind::Name).is_some_and(|n| n.contains('-'));
        let mut matcher = RosterMatcher {
            roster,
            system,
            has_group_prefixes: authors.iter().all(has_prefix),
            trusted_kinds: Vec::new(),
        };
        for kind in [Kind::Email, Kind::Id, Kind::Login] {
            let is_internal = kind == Kind::Id && system.has_internal_ids;
            if !is_internal && matcher.is_reliable_identifier_kind(kind, &authors) {
                matcher.trusted_kinds.push(kind);
            }
        }
        matcher.trusted_kinds.extend([Kind::Name, Kind::Any]);
        matcher
    }

    /// Returns whether this `kind` of identifier means the same in the export as in the roster.
    ///
    /// That is assumed if it matches most `authors` to exactly one student each, and their names
    /// agree. Otherwise the export and the roster use different IDs or logins, so any match is a
    /// coincidence.
    fn is_reliable_identifier_kind(&self, kind: Kind, authors: &[&Author]) -> bool {
        let mut total = 0;
        let mut confirmed = 0;
        for author in authors {
            let Some(students) = self.look_up(author, kind) else {
                continue;
            };
            total += 1;
            if let [student] = students[..] {
                confirmed += usize::from(self.may_have_name_of(author, student));
            }
        }
        2 * confirmed > self.roster.students.len().min(total)
    }

    /// Returns whether the `author`'s name, if any, fits the `student` at least as well as anyone
    /// else. Systems often differ in a person's first names, so one shared word is enough.
    fn may_have_name_of(&self, author: &Author, student: usize) -> bool {
        let candidate = &self.roster.students[student];
        let namesakes = self.look_up(author, Kind::Name);
        let Some(namesakes) = namesakes.filter(|_| !candidate.name_spellings.is_empty()) else {
            return true;
        };
        if !namesakes.is_empty() {
            return namesakes.contains(&student);
        }
        let split_words = |name: &str| -> Vec<String> {
            let words = name.split([' ', ',', '-', '_']).map(normalize_name);
            // An initial says too little.
            words.filter(|word| word.chars().count() > 1).collect()
        };
        let author_words = split_words(author.get(Kind::Name).unwrap_or_default());
        let is_shared = |word: &String| match &author_words[..] {
            // Canvas joins the words of a name.
            [joined] => joined.starts_with(word) || joined.ends_with(word),
            words => words.contains(word),
        };
        split_words(&candidate.name).iter().any(is_shared)
    }

    /// Returns the students on the roster who have the same identifier of this `kind` as `author`.
    /// Returns `None` if the author has no such identifier.
    fn look_up(&self, author: &Author, kind: Kind) -> Option<Vec<usize>> {
        let mut text = author.get(kind)?;
        loop {
            let students = self.roster.find_by(kind, text);
            let can_retry = students.is_empty() && kind == Kind::Name && self.has_group_prefixes;
            match text.split_once('-') {
                Some((_, rest)) if can_retry => text = rest,
                _ => return Some(students),
            }
        }
    }

    /// Looks up `author` in the roster by the most reliable identifier that the author has. Returns
    /// the kind of that identifier and the matching students.
    ///
    /// If that identifier matches no student, the result is `None`, even if a student has the
    /// author's name.
    fn identify(&self, author: &Author) -> Option<(Kind, Vec<usize>)> {
        let look_up = |kind: Kind| Some((kind, self.look_up(author, kind)?));
        look_up(Kind::Email)
            .filter(|(_, students)| !students.is_empty())
            .or_else(|| self.trusted_kinds.iter().copied().find_map(look_up))
            .filter(|(_, students)| !students.is_empty())
    }

    fn claims(&self, submission: &Submission) -> Vec<AuthorClaim> {
        let mut claims: Vec<AuthorClaim> = Vec::new();
        for author in &submission.authors {
            let name = author.get(Kind::Name).or(author.get(Kind::Any));
            let name = name.or(author.get(Kind::Login));
            let group = self.roster.find_group(name.unwrap_or_default());
            // In these systems, a group's number or name can equal a student's number or login.
            let is_group =
                [&lms::MOODLE, &lms::GITHUB_CLASSROOM].contains(&self.system) && !group.is_empty();
            let individual = self.identify(author).filter(|_| !is_group);
            // Canvas names a group's file after the group, and adds the ID of one member.
            let is_for_group = |(kind, students): &(Kind, Vec<usize>)| {
                *kind == Kind::Id && students.iter().all(|student| group.contains(student))
            };
            let mut claim = AuthorClaim {
                student: 0,
                account: format!("{} {}", author.label(), submission.section),
                source: "group".to_string(),
                is_certain: true,
            };
            let students = match individual {
                Some(found) if !is_for_group(&found) => {
                    let (kind, mut students) = found;
                    if kind == Kind::Id {
                        // The name is that of a group, but the ID is not that of a member.
                        students.extend(group);
                    }
                    claim.source = kind.describe().to_string();
                    // Canvas puts the name of a group where that of a student would be.
                    claim.is_certain = students.len() == 1
                        && (kind != Kind::Id || self.may_have_name_of(author, students[0]));
                    students
                }
                _ => {
                    if *self.system == lms::CANVAS {
                        claim.account = name.unwrap_or_default().to_string();
                    }
                    claim.is_certain = group.len() == 1 || !submission.is_from_default_group();
                    group
                }
            };
            for student in students {
                claims.retain(|claim| claim.student != student);
                claims.push(AuthorClaim {
                    student,
                    ..claim.clone()
                });
            }
        }
        claims
    }
}
