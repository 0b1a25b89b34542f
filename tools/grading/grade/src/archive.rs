//! Reads a hand-in: the files that a student writes, and the modules that they declare. They can lie in an archive (as `make handin` packs
//! them, or as any other tar or zip), in a folder, in an archive in one of these, or beside each other.
//!
//! The result is the text of files whose names the grader knows. In messages, names from the hand-in are shown with `{:?}`, which escapes
//! all characters that a terminal would obey.

mod members;

pub use members::is_archive;

use crate::lab::{FILES, Lab, StudentFile};
use anyhow::{Context, Result, anyhow, ensure};
use handin::{Solution, modules};
use members::{Member, is_source};
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};

/// How many archives may lie in each other.
const DEEPEST: usize = 3;

/// What a student handed in.
#[derive(Debug)]
pub struct Submission {
    /// What is graded.
    pub solution: Solution,
    /// What else there is; the grader ignores it.
    pub remarks: Vec<String>,
}

/// Why there is no solution.
struct Refused {
    why: String,
    /// True if there is none of the lab's files at all.
    has_nothing: bool,
}

impl From<anyhow::Error> for Refused {
    fn from(why: anyhow::Error) -> Refused {
        Refused {
            why: why.to_string(),
            has_nothing: false,
        }
    }
}

/// Reads a student's hand-in for `lab`: an archive, a folder, or several of these and loose files, of which the last came last. The inner
/// error is a sentence for the student: the hand-in is refused.
///
/// # Errors
/// When there is nothing that could be graded: whoever started the grader has named another file.
pub fn read(paths: &[PathBuf], lab: Lab) -> Result<Result<Submission, String>> {
    let mut members = Vec::new();
    for (path, time) in paths.iter().zip(0..) {
        let cannot_be_read = || format!("{} cannot be read", path.display());
        let data = path.metadata().with_context(cannot_be_read)?;
        let name = base(path);
        if data.is_dir() {
            let prefix = if paths.len() == 1 {
                String::new()
            } else {
                format!("{name}/")
            };
            members::in_folder(path, &prefix, &mut members).with_context(cannot_be_read)?;
        } else {
            ensure!(data.is_file(), "{} is not a file", path.display());
            members.push(Member::on_disk(name, time, path));
        }
    }
    let read = match &members[..] {
        // Its name may say nothing.
        [archive] if paths.len() == 1 && paths[0].is_file() && !is_source(&archive.name) => {
            open(archive, lab, 1)
        }
        _ => choose(&members, lab, 0),
    };
    Ok(read.map_err(|Refused { why, .. }| format!("{why} Pack it with `{}`.", lab.pack_command())))
}

/// As [`choose`], of what is in an archive.
fn open(archive: &Member, lab: Lab, depth: usize) -> Result<Submission, Refused> {
    choose(&archive.unpacked()?, lab, depth)
}

/// The last part of a path.
fn base(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

/// The name of a source file without its end, and without what a person, a browser or a system has put behind it: `raft` of `Raft.rs`,
/// `raft (1).rs` and `raft-1.rs.txt`, and `bell_12_34_raft` of `bell_12_34_raft.rs`.
fn stem(name: &str) -> Option<String> {
    let name = name.to_lowercase();
    let name = name
        .strip_suffix(".txt")
        .unwrap_or(&name)
        .strip_suffix(".rs")?;
    let last = name.rfind('_').map_or(0, |at| at + 1);
    let end = name[last..]
        .find(['-', '('])
        .map_or(name.len(), |at| last + at);
    Some(name[..end].trim().to_string())
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a file's name means this file.
fn is_meant(file: &StudentFile, name: &str) -> bool {
    let stem = stem(name).unwrap_or_default();
    stem.rsplit('_').next().map(str::trim) == file.name.strip_suffix(".rs")
}

/// Finds the lab's files, in whatever folders they are, with their modules. `depth`: how many archives lie around these members.
fn choose(members: &[Member], lab: Lab, depth: usize) -> Result<Submission, Refused> {
    let mut remarks = Vec::new();
    // A system or an editor has put these there.
    let is_kept = |member: &&Member| {
        let name = base(&member.path);
        !name.starts_with('.')
            && !name.ends_with('~')
            && !member.path.iter().any(|part| part == ".git")
    };
    let members: Vec<&Member> = members.iter().filter(is_kept).collect();
    let found = lab
        .files()
        .iter()
        .map(|file| best(file, &members, &mut remarks))
        .collect::<Result<Vec<_>>>()?;
    let missing = lab
        .files()
        .iter()
        .zip(&found)
        .filter(|(_, found)| found.is_none());
    let missing: Vec<&str> = missing.map(|(file, _)| file.name).collect();
    let has_some = missing.len() < lab.files().len();

    let mut archives: Vec<&Member> = members
        .iter()
        .copied()
        .filter(|one| is_archive(&one.name))
        .collect();
    archives.sort_by(|a, b| (a.time, &a.name).cmp(&(b.time, &b.name)));
    while !missing.is_empty()
        && depth < DEEPEST
        && let Some(archive) = archives.pop()
    {
        let mut handin = match open(archive, lab, depth + 1) {
            // It holds something else, such as logs.
            Err(why) if why.has_nothing || has_some => continue,
            inner => inner?,
        };
        let (name, count) = (&archive.name, archives.len() + 1);
        if count > 1 {
            handin.remarks.push(format!(
                "of {count} archives, the newest is graded: {name:?}"
            ));
        }
        if has_some {
            handin.remarks.push(format!(
                "{name:?} is graded; beside it, {} is missing",
                missing[0]
            ));
        }
        return Ok(handin);
    }

    let places: HashMap<String, &Member> = members
        .iter()
        .map(|member| (key(&member.path), *member))
        .collect();
    let used = RefCell::new(HashSet::new());
    let mut files = Vec::new();
    for (file, member) in lab
        .files()
        .iter()
        .zip(&found)
        .filter_map(|(file, found)| Some((file, (*found)?)))
    {
        let is_chosen = |other: &Member| found.iter().flatten().any(|one| one.path == other.path);
        files.push((file, fold(file, member, &places, &is_chosen, &used)?));
    }
    let is_other = |member: &&&Member| {
        let name = base(&member.path);
        !used.borrow().contains(&member.name)
            && !lab.files().iter().any(|file| is_meant(file, &name))
    };
    let others: Vec<&Member> = members.iter().filter(is_other).copied().collect();
    let is_other_lab = match (lab, found[0]) {
        (Lab::Two, Some(raft)) => {
            let is_other =
                |other: &&Member| FILES.iter().any(|file| file.name == base(&other.path));
            others
                .iter()
                .any(|other| other.path.parent() == raft.path.parent() && is_other(other))
        }
        (Lab::Three, Some(_)) => files.len() == 1 && others.is_empty(),
        _ => false,
    };
    if is_other_lab {
        return Err(anyhow!(other_lab(lab)).into());
    }
    if !missing.is_empty() {
        let has = others
            .first()
            .map(|other| format!(" It has {:?}.", other.name))
            .unwrap_or_default();
        let why = format!("The archive lacks {}.{has}", missing.join(", "));
        return Err(Refused {
            why,
            has_nothing: !has_some,
        });
    }
    match &others[..] {
        [] => {}
        [other] => remarks.push(format!("{:?} is ignored", other.name)),
        [other, ..] => remarks.push(format!(
            "{} files that are not handed in are ignored, among them {:?}",
            others.len(),
            other.name
        )),
    }
    Ok(Submission {
        solution: Solution { lab, files },
        remarks,
    })
}

/// The member that is meant by a file's name. Its usual place in a workspace is the best, then its exact name, and then the outermost: below
/// there can be copies, also those that `make handin` makes.
fn best<'a>(
    file: &StudentFile,
    members: &[&'a Member],
    remarks: &mut Vec<String>,
) -> Result<Option<&'a Member>> {
    let rank = |member: &Member| {
        let (is_in_place, name) = (member.path.ends_with(file.path), base(&member.path));
        // Of `bell_12_34_server.rs` and `bell_12_35_kv_server.rs`, the second is rather a module.
        let is_numbered =
            || stem(&name).is_some_and(|stem| stem.rsplit('_').nth(1).is_some_and(is_number));
        let has_name = if name == file.name {
            2
        } else {
            u8::from(is_numbered())
        };
        (is_in_place, has_name, Reverse(member.path.iter().count()))
    };
    let meant: Vec<&Member> = members
        .iter()
        .copied()
        .filter(|member| is_meant(file, &base(&member.path)))
        .collect();
    let Some(rank_of_best) = meant.iter().map(|member| rank(member)).max() else {
        return Ok(None);
    };
    let mut best = meant
        .iter()
        .copied()
        .filter(|member| rank(member) == rank_of_best);
    let chosen = best.next();
    let text = chosen.map(Member::source).transpose()?;
    for other in best {
        let is_same = Some(other.source()?) == text;
        ensure!(
            is_same,
            "The archive has {} twice, the second time as {:?}.",
            file.name,
            other.name
        );
    }
    let name = chosen.map_or("", |member| &member.name);
    let is_rival = |member: &&&Member| {
        rank(member).0
            && rank(member) < rank_of_best
            && !member.path.iter().any(|part| part == "target")
            && member.source().ok() != text
    };
    if let Some(rival) = meant.iter().find(is_rival) {
        remarks.push(format!(
            "{name:?} is graded, and not {:?}, which lies deeper",
            rival.name
        ));
    }
    if rank_of_best.1 < 2 {
        remarks.push(format!("{name:?} is taken for {}", file.name));
    }
    Ok(chosen)
}

/// The text of a file with its modules in it. They lie where the compiler looks for them; or beside the file, if somebody has taken it out of
/// its place in the workspace. `is_chosen`: whether a member is one of the lab's files, and no module. The names of all members that are
/// read go to `used`.
fn fold(
    file: &StudentFile,
    member: &Member,
    places: &HashMap<String, &Member>,
    is_chosen: &dyn Fn(&Member) -> bool,
    used: &RefCell<HashSet<String>>,
) -> Result<String> {
    let home = member.path.with_file_name(file.name);
    let mut others: Vec<&Member> = places.values().copied().collect();
    others.retain(|other| {
        other.path.parent() == member.path.parent()
            && !member.path.ends_with(file.path)
            && !is_chosen(other)
    });
    // Of `log.rs` and `my_log.rs`, the first is rather the module `log`.
    others.sort_by_key(|other| (other.name.len(), &other.name));
    let mut beside: HashMap<String, &Member> = HashMap::new();
    for (other, stem) in others
        .into_iter()
        .filter_map(|other| Some((other, stem(&base(&other.path))?)))
    {
        for (at, _) in stem.match_indices('_') {
            beside.entry(stem[at + 1..].to_string()).or_insert(other);
        }
        beside.entry(stem).or_insert(other);
    }
    let find = |path: &Path| {
        let found = if path == home {
            Some(member)
        } else {
            places.get(&key(path)).copied()
        };
        let found = found.or_else(|| beside.get(&stem(&base(path))?).copied())?;
        used.borrow_mut().insert(found.name.clone());
        let text = found.source().and_then(|bytes| {
            rules::decode(bytes).map_err(|why| anyhow!("{:?} {why}", found.name))
        });
        Some(text)
    };
    let text = modules::fold_found(&find, &home, file.path);
    text.map_err(|why| anyhow!("{}.", why.to_string().trim_end_matches('.')))
}

/// A path as systems compare it that do not know small letters from capitals.
fn key(path: &Path) -> String {
    members::plain(&path.to_string_lossy())
        .to_string_lossy()
        .to_lowercase()
}

fn other_lab(graded: Lab) -> String {
    let files = graded.either(
        "only raft.rs",
        "raft.rs, server.rs, client.rs and common.rs",
    );
    let [other, graded] = [graded.other(), graded].map(Lab::number);
    format!(
        "This is a hand-in of Lab {other}, and Lab {graded} is graded: the archive must hold {files}."
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use handin::LARGEST_FILE;
    use std::fs;
    use std::io::{Cursor, Write};
    use tar::{Builder, EntryType, Header};

    /// A tar archive, member by member.
    struct Tar(Builder<Vec<u8>>);

    impl Tar {
        /// The lab's files with these names. Each holds a comment with its right name; None: it is left out.
        fn named(name: impl Fn(&StudentFile) -> Option<String>) -> Tar {
            FILES
                .iter()
                .fold(Tar(Builder::new(Vec::new())), |tar, file| {
                    match name(file) {
                        Some(name) => tar.file(&name, format!("// {}\n", file.name).as_bytes()),
                        None => tar,
                    }
                })
        }

        fn right() -> Tar {
            Tar::without("")
        }

        /// All but one.
        fn without(left_out: &str) -> Tar {
            Tar::named(|file| Some(file.name.to_string()).filter(|name| name != left_out))
        }

        fn file(self, name: &str, content: &[u8]) -> Tar {
            self.member(name, EntryType::Regular, content.len() as u64, content)
        }

        /// Writes names as they are: the tar crate would refuse some.
        fn member(mut self, name: &str, kind: EntryType, size: u64, content: &[u8]) -> Tar {
            let mut header = Header::new_gnu();
            header.as_mut_bytes()[..name.len()].copy_from_slice(name.as_bytes());
            header.set_entry_type(kind);
            header.set_size(size);
            header.set_mode(0o644);
            header.set_cksum();
            self.0.append(&header, content).unwrap();
            self
        }

        fn bytes(self) -> Vec<u8> {
            self.0.into_inner().unwrap()
        }
    }

    fn zip(name: &str, content: &[u8]) -> Vec<u8> {
        zip_of(&[(name, content)])
    }

    fn zip_of(files: &[(&str, &[u8])]) -> Vec<u8> {
        let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for (name, content) in files {
            zip.start_file(*name, zip::write::SimpleFileOptions::default())
                .unwrap();
            zip.write_all(content).unwrap();
        }
        zip.finish().unwrap().into_inner()
    }

    /// Reads an archive whose name says nothing.
    fn parse(bytes: &[u8], lab: Lab) -> Result<Submission, String> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("handin");
        fs::write(&path, bytes).unwrap();
        read(&[path], lab).unwrap()
    }

    /// Makes a folder with these files.
    fn folder(files: &[(&str, &[u8])]) -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        files
            .iter()
            .for_each(|(path, text)| handin::write(&folder.path().join(path), text).unwrap());
        folder
    }

    fn gzip(content: &[u8]) -> Vec<u8> {
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(content).unwrap();
        gzip.finish().unwrap()
    }

    #[test]
    fn the_files_are_found_however_they_are_packed() {
        let right = Tar::right().bytes();
        let is_read = |bytes: &[u8], remark: &str| {
            let handin = parse(bytes, Lab::Three).unwrap();
            assert_eq!(handin.remarks.concat(), remark);
            assert_eq!(handin.solution.files.len(), 4);
            assert!(
                handin
                    .solution
                    .files
                    .iter()
                    .all(|(file, text)| *text == format!("// {}\n", file.name)),
                "{remark}"
            );
        };
        for bytes in [
            &right,
            &gzip(&right),
            &zip("a.tar", &right),
            &zip("lab3/a.tgz", &gzip(&right)),
        ] {
            is_read(bytes, "");
        }
        let dotted = Tar::named(|file| Some(format!("./{}", file.name)));
        is_read(
            &dotted.member("./", EntryType::Directory, 0, b"").bytes(),
            "",
        );
        // `tar -P` makes such. No name becomes a path, so none can do any harm.
        is_read(
            &Tar::named(|file| Some(format!("/me/../{}", file.path))).bytes(),
            "",
        );
        let workspace = Tar::named(|file| Some(format!("me/lab/{}", file.path)));
        is_read(
            &workspace
                .file("me/lab/other/src/server.rs", b"other")
                .bytes(),
            "",
        );

        // What macOS, git and editors add.
        let [attribute, global] = [
            &b"30 LIBARCHIVE.xattr.a=whatever\n"[..],
            b"16 comment=abcd\n",
        ];
        let with_others = Tar::right()
            .member(
                "pax_global_header",
                EntryType::XGlobalHeader,
                global.len() as u64,
                global,
            )
            .member(
                "PaxHeader/raft.rs",
                EntryType::XHeader,
                attribute.len() as u64,
                attribute,
            )
            .file("._raft.rs", b"\0\x05\x16\x07")
            .file(".DS_Store", b"\0\0\0\x01Bud1")
            .file("raft.rs~", b"// old\n")
            .file(".raft.rs.swp", b"b0VIM");
        is_read(&with_others.bytes(), "");
        for other in [
            "raft.rs.bak",
            "lib.rs",
            "Cargo.toml",
            "build.rs",
            "a\n\x1b[2J",
        ] {
            is_read(
                &Tar::right().file(other, b"").bytes(),
                &format!("{other:?} is ignored"),
            );
        }
        // What people, browsers and systems make of a name. The right name is better.
        for name in [
            "Raft.rs",
            " raft.rs",
            "raft (1).rs",
            "bell_12_34_raft-1.rs",
            "raft.rs.txt",
        ] {
            let renamed = Tar::without("raft.rs").file(name, b"// raft.rs\n");
            is_read(&renamed.bytes(), &format!("{name:?} is taken for raft.rs"));
            is_read(&Tar::right().file(name, b"// other").bytes(), "");
        }
        let module = Tar::named(|file| Some(format!("bell_12_34_{}", file.name)))
            .file("bell_12_35_kv_server.rs", b"");
        let files = parse(&module.bytes(), Lab::Three).unwrap().solution.files;
        assert!(
            files
                .iter()
                .all(|(file, text)| *text == format!("// {}\n", file.name)),
            "{files:?}"
        );
    }

    #[test]
    fn lab_2_takes_raft_alone_or_out_of_a_whole_workspace() {
        let raft_alone =
            Tar::named(|file| Some(file.name.to_string()).filter(|name| name == "raft.rs")).bytes();
        let workspace = Tar::named(|file| Some(format!("lab/{}", file.path))).bytes();
        // Whatever stands in front of the best one.
        let copies = Tar::without("raft.rs")
            .file("a/raft.rs", b"")
            .file("b/raft.rs", b"");
        let copies = copies.file("raft/src/raft.rs", b"// raft.rs\n").bytes();
        for bytes in [
            &raft_alone,
            &workspace,
            &copies,
            &zip("raft.rs", b"// raft.rs\n"),
        ] {
            let files = parse(bytes, Lab::Two).unwrap().solution.files;
            assert_eq!((files.len(), &*files[0].1), (1, "// raft.rs\n"));
        }
        let lab_3 = "This is a hand-in of Lab 3, and Lab 2 is graded: the archive must hold only raft.rs. Pack it with \
                     `make handin LAB=2`.";
        for tar in [
            Tar::right(),
            Tar::named(|file| Some(format!("me/{}", file.name))),
        ] {
            assert_eq!(parse(&tar.bytes(), Lab::Two).unwrap_err(), lab_3);
        }
        let lab_2 = "This is a hand-in of Lab 2, and Lab 3 is graded: the archive must hold raft.rs, server.rs, client.rs and \
                     common.rs. Pack it with `make handin`.";
        assert_eq!(parse(&raft_alone, Lab::Three).unwrap_err(), lab_2);
    }

    #[test]
    fn what_cannot_be_graded_is_refused_in_one_sentence() {
        let refused = |bytes: &[u8], says: &str| {
            let error = parse(bytes, Lab::Three).unwrap_err();
            assert!(error.contains(says), "{says:?} is missing in: {error}");
            assert!(error.ends_with('.') && !error.contains('\n'), "{error}");
        };
        let right = Tar::right().bytes();
        refused(b"", "The archive is empty: it has no bytes.");
        refused(
            &b"fn main() {}\n".repeat(100),
            "The file is not a tar archive.",
        );
        refused(
            &[0; 10240],
            "The archive lacks raft.rs, server.rs, client.rs, common.rs.",
        );
        let deep = zip("a.zip", &zip("b.zip", &zip("c.zip", &zip("raft.rs", b""))));
        refused(&deep, "common.rs. It has \"a.zip\".");
        for bytes in [&b"Rar!\x1a\x07"[..], &zip("lab3.rar", b"Rar!\x1a\x07")] {
            refused(bytes, "The archive is a rar file, not a plain tar.");
        }

        // Damaged, or cut off: in the first file, in the padding behind it, in the next header, in the last file.
        refused(&gzip(&right)[..100], "The archive is damaged or cut off;");
        refused(b"PK\x03\x04", "The archive is a damaged zip;");
        refused(&right[..100], "The file is not a tar archive.");
        for (end, name) in [
            (515, "raft.rs"),
            (700, "raft.rs"),
            (1100, "raft.rs"),
            (3 * 1024 + 520, "common.rs"),
        ] {
            refused(
                &right[..end],
                &format!("damaged or cut off at or after {name:?};"),
            );
        }
        let mut damaged = right.clone();
        damaged[1024 + 3] ^= 1;
        refused(&damaged, "damaged or cut off at or after \"raft.rs\";");

        refused(
            &Tar::without("client.rs").bytes(),
            "The archive lacks client.rs. Pack it",
        );
        refused(
            &Tar::without("raft.rs").file("a\n\x1b[2J", b"").bytes(),
            "raft.rs. It has \"a\\n\\u{1b}[2J\".",
        );
        refused(
            &Tar::right().file("./raft.rs", b"").bytes(),
            "has raft.rs twice, the second time as \"./raft.rs\"",
        );
        let raft = |kind, size, content: &[u8]| {
            Tar::without("raft.rs").member("raft.rs", kind, size, content)
        };
        for kind in [
            EntryType::Symlink,
            EntryType::Link,
            EntryType::Fifo,
            EntryType::Char,
            EntryType::new(b'V'),
        ] {
            refused(
                &raft(kind, 0, b"").bytes(),
                "\"raft.rs\", which is a link, a device or a sparse file",
            );
        }
        let sparse = b"22 GNU.sparse.major=1\n";
        let sparse = Tar::without("raft.rs")
            .member(
                "PaxHeader/raft.rs",
                EntryType::XHeader,
                sparse.len() as u64,
                sparse,
            )
            .file("GNUSparseFile.7/raft.rs", b"");
        refused(
            &sparse.bytes(),
            "raft.rs\", which is a link, a device or a sparse file",
        );
        // The header claims what the archive does not hold.
        refused(
            &raft(EntryType::Regular, 1 << 33, b"").bytes(),
            "damaged or cut off at or after \"raft.rs\"",
        );
        let of_size = |size| {
            Tar::without("raft.rs")
                .file("raft.rs", &vec![b' '; size as usize])
                .bytes()
        };
        assert!(parse(&of_size(LARGEST_FILE), Lab::Three).is_ok());
        refused(&of_size(LARGEST_FILE + 1), "\"raft.rs\" has 1048577 bytes");
        refused(
            &raft(EntryType::Regular, 11, b"//\n// \xe9t\xe9\n").bytes(),
            "\"raft.rs\" is not UTF-8 text (line 2)",
        );
        refused(
            &raft(EntryType::Regular, 8, b"\xff\xfe/\0/\0\n\0").bytes(),
            "\"raft.rs\" is UTF-16",
        );
    }

    /// A solution with modules, which `make handin` puts into the four files.
    const SOLUTION: [(&str, &[u8]); 7] = [
        (
            "raft/src/raft.rs",
            b"mod log;\n#[path = \"votes.rs\"]\nmod votes;\n",
        ),
        ("raft/src/raft/log.rs", b"//! Log\nmod entry;\n"),
        ("raft/src/raft/log/entry.rs", b"struct Entry;\n"),
        ("raft/src/votes.rs", b"struct Vote;\r\n"),
        ("kvraft/src/server.rs", b"\xef\xbb\xbf// server\n"),
        ("kvraft/src/client.rs", b"// client\n"),
        ("kvraft/src/common.rs", b"// common\n"),
    ];

    #[test]
    fn modules_are_found_in_each_form_of_a_hand_in_as_make_handin_finds_them() {
        let workspace = folder(&SOLUTION);
        let expected = FILES
            .each_ref()
            .map(|file| modules::fold(workspace.path(), file.path).unwrap());
        assert!(expected[0].contains("struct Entry;") && expected[0].contains("struct Vote;"));
        let is_read = |form: &str, handin: &dyn Fn(Lab) -> Result<Submission, String>| {
            for lab in [Lab::Three, Lab::Two]
                .into_iter()
                .take(if form == "flat" { 1 } else { 2 })
            {
                let texts = handin(lab)
                    .unwrap()
                    .solution
                    .files
                    .into_iter()
                    .map(|(_, text)| text);
                assert_eq!(
                    texts.collect::<Vec<_>>(),
                    expected[..lab.files().len()],
                    "{form}"
                );
            }
        };
        let is_folder =
            |form, folder: &Path| is_read(form, &|lab| read(&[folder.to_path_buf()], lab).unwrap());
        let renamed =
            |name: &dyn Fn(&str) -> String| SOLUTION.map(|(path, text)| (name(path), text));
        let zipped = |name: &dyn Fn(&str) -> String| {
            let files = renamed(name);
            zip_of(&files.each_ref().map(|(name, text)| (&**name, *text)))
        };

        // What cargo, `make handin` and git leave in a workspace.
        for (path, text) in [
            ("target/handin/lab/raft/src/raft.rs", "older"),
            ("target/handin/lab/kvraft/src/server.rs", "older"),
            (".git/raft.rs", "no text"),
            ("lab3-handin.tar", "an older one"),
        ] {
            handin::write(&workspace.path().join(path), text).unwrap();
        }
        is_folder("workspace", workspace.path());
        let tar = SOLUTION
            .iter()
            .fold(Tar(Builder::new(Vec::new())), |tar, (path, text)| {
                tar.file(&format!("./lab3/{path}"), text)
            });
        let tar = tar.bytes();
        let flat = |path: &str| path.rsplit('/').next().unwrap().to_string();
        let windows = |path: &str| format!("lab3\\{}", path.replace('/', "\\"));
        for (form, bytes) in [
            ("tar", &tar),
            ("tar.gz", &gzip(&tar)),
            ("zip", &zipped(&|path| path.to_string())),
            ("zip of Windows", &zipped(&windows)),
            ("flat", &zipped(&flat)),
            ("tar in a zip", &zip("lab3/LAB3.TAR.GZ", &gzip(&tar))),
        ] {
            is_read(form, &|lab| parse(bytes, lab));
            is_folder(
                "an archive in a folder",
                folder(&[("x.zip", &zip("lab.tar", &tar))]).path(),
            );
        }
        // As Canvas names the files that were uploaded one by one.
        let files =
            renamed(&|path| format!("bell_LATE_12_34_{}", flat(path).replace(".rs", "-2.rs")));
        let loose = folder(&files.each_ref().map(|(name, text)| (&**name, *text)));
        let paths = files.map(|(name, _)| loose.path().join(name));
        is_read("flat", &|lab| read(&paths, lab).unwrap());
    }

    #[test]
    fn of_two_solutions_the_outer_one_is_graded_and_named_and_two_beside_each_other_are_refused() {
        let inner = [
            ("raft/src/raft.rs", &b"1"[..]),
            ("old/raft/src/raft.rs", b"2"),
        ];
        let handin = parse(&zip_of(&inner), Lab::Two).unwrap();
        assert_eq!(handin.solution.files[0].1, "1");
        let remark =
            "\"raft/src/raft.rs\" is graded, and not \"old/raft/src/raft.rs\", which lies deeper";
        assert_eq!(handin.remarks, [remark]);
        let beside = [
            ("a/raft/src/raft.rs", &b"1"[..]),
            ("b/raft/src/raft.rs", b"2"),
        ];
        assert!(
            parse(&zip_of(&beside), Lab::Two)
                .unwrap_err()
                .contains("raft.rs twice")
        );
        let same = beside.map(|(name, _)| (name, &b"1"[..]));
        assert!(parse(&zip_of(&same), Lab::Two).is_ok());
    }

    /// A folder of the grader's machine has more than the hand-in.
    #[test]
    fn nothing_outside_of_the_hand_in_is_read() {
        let text =
            b"#[path = \"../secret.rs\"]\nmod a;\n#[path = \"/etc/passwd\"]\nmod b;\nmod c;\n";
        let outer = folder(&[("secret.rs", b"secret"), ("handin/raft.rs", text)]);
        std::os::unix::fs::symlink("../secret.rs", outer.path().join("handin/c.rs")).unwrap();
        let refused = read(&[outer.path().join("handin")], Lab::Two)
            .unwrap()
            .unwrap_err();
        assert!(
            refused.starts_with("The archive has \"c.rs\", which is a link"),
            "{refused}"
        );
        fs::remove_file(outer.path().join("handin/c.rs")).unwrap();
        let handin = read(&[outer.path().join("handin")], Lab::Two)
            .unwrap()
            .unwrap();
        assert_eq!(handin.solution.files[0].1.as_bytes(), text);
    }

    /// Each of these files declares the next one twice.
    #[test]
    fn a_few_small_files_cannot_make_a_text_without_end() {
        let files: Vec<(String, String)> = (0..19)
            .map(|i| {
                let next = format!(
                    "#[path = \"{0}.rs\"]\nmod a;\n#[path = \"{0}.rs\"]\nmod b;\n",
                    i + 1
                );
                (
                    if i == 0 {
                        "raft.rs".to_string()
                    } else {
                        format!("{i}.rs")
                    },
                    next,
                )
            })
            .collect();
        let files: Vec<(&str, &[u8])> = files
            .iter()
            .map(|(name, text)| (&**name, text.as_bytes()))
            .collect();
        let refused = parse(&zip_of(&files), Lab::Two).unwrap_err();
        assert!(refused.contains(" bytes with its modules"), "{refused}");
    }

    #[test]
    fn a_folder_is_read_and_of_several_archives_in_it_the_newest() {
        let read = |path: &Path| read(&[path.to_path_buf()], Lab::Three);
        assert!(
            read(folder(&[]).path())
                .unwrap()
                .unwrap_err()
                .contains("lacks raft.rs")
        );
        let right = Tar::right().bytes();
        let logs = zip("a.log", b"");
        let archives = folder(&[
            ("1.tar", &right),
            ("2.tar.gz", &gzip(&right)),
            ("3.zip", &logs),
        ]);
        let remarks = read(archives.path()).unwrap().unwrap().remarks;
        assert_eq!(
            remarks,
            ["of 2 archives, the newest is graded: \"2.tar.gz\""]
        );
        for (path, says) in [
            ("/dev/null", "/dev/null is not a file"),
            ("/no/such/file", "/no/such/file cannot be read"),
        ] {
            assert_eq!(read(Path::new(path)).unwrap_err().to_string(), says);
        }
    }
}
