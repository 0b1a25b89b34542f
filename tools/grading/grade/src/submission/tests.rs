//! Tests for reading submissions in all the forms that students upload.

use super::{RejectionKind, Submission, WorkspaceRule};
use handin::{MAX_FILE_BYTES, inline_modules};
use lab::{Lab, LabPart, STUDENT_FILES, StudentFile};
use std::fs;
use std::io::{Cursor, Write};
use std::path::{Path, PathBuf};
use tar::{Builder, EntryType, Header};
use tempfile::TempDir;

/// Builds a tar archive in memory.
struct TarBuilder(Builder<Vec<u8>>);

impl TarBuilder {
    fn empty() -> TarBuilder {
        TarBuilder(Builder::new(Vec::new()))
    }

    /// Returns a valid submission for Lab 3.
    fn complete_submission() -> TarBuilder {
        TarBuilder::with_paths(|file| file.name.to_string())
    }

    /// Returns a submission for Lab 3 that stores each file at `path_for(file)`.
    fn with_paths(path_for: impl Fn(&StudentFile) -> String) -> TarBuilder {
        let mut tar = TarBuilder::empty();
        for file in STUDENT_FILES {
            tar = tar.add_file(&path_for(file), placeholder_text(file).as_bytes());
        }
        tar
    }

    /// Returns a submission for Lab 3 that lacks the file `omitted`.
    fn without_file(omitted: &str) -> TarBuilder {
        let mut tar = TarBuilder::empty();
        for file in STUDENT_FILES.iter().filter(|file| file.name != omitted) {
            tar = tar.add_file(file.name, placeholder_text(file).as_bytes());
        }
        tar
    }

    fn add_file(self, name: &str, content: &[u8]) -> TarBuilder {
        self.add_entry(name, EntryType::Regular, content)
    }

    fn add_entry(self, name: &str, kind: EntryType, content: &[u8]) -> TarBuilder {
        self.add_entry_with_size(name, kind, content.len() as u64, content)
    }

    /// Adds an entry whose header claims this `size`. The header is written directly, because the
    /// tar crate would reject some of the test names.
    fn add_entry_with_size(
        mut self,
        name: &str,
        kind: EntryType,
        size: u64,
        content: &[u8],
    ) -> TarBuilder {
        let mut header = Header::new_gnu();
        header.as_mut_bytes()[..name.len()].copy_from_slice(name.as_bytes());
        header.set_entry_type(kind);
        header.set_size(size);
        header.set_mode(0o644);
        header.set_cksum();
        self.0.append(&header, content).unwrap();
        self
    }

    fn into_bytes(self) -> Vec<u8> {
        self.0.into_inner().unwrap()
    }
}

/// Returns the contents that [`TarBuilder`] gives to `file`: a comment with the file's name.
fn placeholder_text(file: &StudentFile) -> String {
    format!("// {}\n", file.name)
}

fn zip_one_file(name: &str, content: &[u8]) -> Vec<u8> {
    zip_files(&[(name, content)])
}

fn zip_files(files: &[(impl AsRef<str>, impl AsRef<[u8]>)]) -> Vec<u8> {
    let mut writer = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in files {
        let options = zip::write::SimpleFileOptions::default();
        writer.start_file(name.as_ref(), options).unwrap();
        writer.write_all(content.as_ref()).unwrap();
    }
    writer.finish().unwrap().into_inner()
}

fn gzip_bytes(content: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(content).unwrap();
    encoder.finish().unwrap()
}

fn temp_dir_with_files(files: &[(impl AsRef<Path>, impl AsRef<[u8]>)]) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (path, content) in files {
        handin::write_atomically(&dir.path().join(path), content).unwrap();
    }
    dir
}

/// Returns the submission, or the message with which it was rejected.
fn read_submission(paths: &[PathBuf], lab: Lab) -> Result<Submission, String> {
    match WorkspaceRule::default()
        .read_submission(paths, lab)
        .unwrap()
    {
        Ok(found) => Ok(found.submission),
        Err(rejection) => Err(rejection.advise(lab)),
    }
}

fn read_submission_from_path(path: &Path, lab: Lab) -> Result<Submission, String> {
    read_submission(&[path.to_path_buf()], lab)
}

/// Reads `bytes` as a submission, from a file that has no extension.
fn read_submission_from_bytes(bytes: &[u8], lab: Lab) -> Result<Submission, String> {
    let dir = temp_dir_with_files(&[("upload", bytes)]);
    read_submission_from_path(&dir.path().join("upload"), lab)
}

/// Asserts that the archive `bytes` is accepted as a Lab 3 submission whose four files have their
/// placeholder text. The grader's note about it must be exactly `expected_remark`.
#[track_caller]
fn assert_accepted(bytes: &[u8], expected_remark: &str) {
    let submission = read_submission_from_bytes(bytes, Lab::Three).unwrap();
    assert_eq!(submission.remarks.concat(), expected_remark);
    assert_eq!(submission.solution.files.len(), 4);
    for (file, text) in &submission.solution.files {
        assert_eq!(*text, placeholder_text(file));
    }
}

/// Asserts that `submission` is accepted, and has only raft.rs with its placeholder text.
#[track_caller]
fn assert_has_only_raft(submission: Result<Submission, String>) {
    let files = submission.unwrap().solution.files;
    assert_eq!(files, [(&STUDENT_FILES[0], "// raft.rs\n".to_string())]);
}

/// Asserts that `bytes` is rejected for Lab 3, with a one-line message that contains `expected`.
#[track_caller]
fn assert_rejected(bytes: &[u8], expected: &str) {
    let message = read_submission_from_bytes(bytes, Lab::Three).unwrap_err();
    assert!(message.contains(expected), "no {expected:?} in: {message}");
    assert!(message.ends_with('.'), "{message}");
    assert!(!message.contains('\n'), "{message}");
}

#[test]
fn accepts_compressed_and_nested_archives() {
    let tar = TarBuilder::complete_submission().into_bytes();
    assert_accepted(&tar, "");
    assert_accepted(&gzip_bytes(&tar), "");
    assert_accepted(&zip_one_file("a.tar", &tar), "");
    assert_accepted(&zip_one_file("lab3/a.tgz", &gzip_bytes(&tar)), "");
}

#[test]
fn finds_the_files_in_any_directory() {
    let relative = TarBuilder::with_paths(|file| format!("./{}", file.name));
    let relative = relative.add_entry("./", EntryType::Directory, b"");
    assert_accepted(&relative.into_bytes(), "");

    // `tar -P` writes such names. They are harmless, because nothing is unpacked to disk.
    let absolute = TarBuilder::with_paths(|file| format!("/me/../{}", file.path));
    assert_accepted(&absolute.into_bytes(), "");

    let workspace = TarBuilder::with_paths(|file| format!("me/lab/{}", file.path));
    let workspace = workspace.add_file("me/lab/other/src/server.rs", b"other");
    assert_accepted(&workspace.into_bytes(), "");
}

#[test]
fn silently_ignores_files_from_macos_git_and_editors() {
    let git_comment = b"16 comment=abcd\n";
    let attribute = b"30 LIBARCHIVE.xattr.a=whatever\n";
    let tar = TarBuilder::complete_submission()
        .add_entry("pax_global_header", EntryType::XGlobalHeader, git_comment)
        .add_entry("PaxHeader/raft.rs", EntryType::XHeader, attribute)
        .add_file("._raft.rs", b"\0\x05\x16\x07")
        .add_file(".DS_Store", b"\0\0\0\x01Bud1")
        .add_file("raft.rs~", b"// old\n")
        .add_file(".raft.rs.swp", b"b0VIM");
    assert_accepted(&tar.into_bytes(), "");
}

#[test]
fn reports_other_ignored_files() {
    for name in [
        "raft.rs.bak",
        "lib.rs",
        "Cargo.toml",
        "build.rs",
        "a\n\x1b[2J",
    ] {
        let tar = TarBuilder::complete_submission().add_file(name, b"");
        assert_accepted(&tar.into_bytes(), &format!("ignoring {name:?}"));
    }
}

#[test]
fn accepts_mangled_names_but_prefers_the_exact_name() {
    for name in [
        "Raft.rs",
        " raft.rs",
        "raft (1).rs",
        "bell_12_34_raft-1.rs",
        "raft.rs.txt",
    ] {
        let renamed = TarBuilder::without_file("raft.rs").add_file(name, b"// raft.rs\n");
        assert_accepted(&renamed.into_bytes(), &format!("using {name:?} as raft.rs"));
        let both = TarBuilder::complete_submission().add_file(name, b"// other");
        assert_accepted(&both.into_bytes(), "");
    }
}

#[test]
fn prefers_a_name_that_directly_follows_a_numeric_prefix() {
    let tar = TarBuilder::with_paths(|file| format!("bell_12_34_{}", file.name))
        .add_file("bell_12_35_kv_server.rs", b"");
    let submission = read_submission_from_bytes(&tar.into_bytes(), Lab::Three).unwrap();
    for (file, text) in &submission.solution.files {
        assert_eq!(*text, placeholder_text(file));
    }
}

#[test]
fn lab_2_accepts_raft_alone_or_a_whole_workspace() {
    let raft_alone = TarBuilder::empty().add_file("raft.rs", b"// raft.rs\n");
    let workspace = TarBuilder::with_paths(|file| format!("lab/{}", file.path));
    // Worse matches do not matter, even if they come first.
    let with_copies = TarBuilder::without_file("raft.rs")
        .add_file("a/raft.rs", b"")
        .add_file("b/raft.rs", b"")
        .add_file("raft/src/raft.rs", b"// raft.rs\n");
    for bytes in [
        raft_alone.into_bytes(),
        workspace.into_bytes(),
        with_copies.into_bytes(),
        zip_one_file("raft.rs", b"// raft.rs\n"),
    ] {
        assert_has_only_raft(read_submission_from_bytes(&bytes, Lab::Two));
    }
}

#[test]
fn a_submission_for_lab_3_serves_for_lab_2_but_not_the_reverse() {
    for lab_3 in [
        TarBuilder::complete_submission(),
        TarBuilder::with_paths(|file| format!("me/{}", file.name)),
    ] {
        let dir = temp_dir_with_files(&[("lab3.tar", lab_3.into_bytes())]);
        let paths = [dir.path().join("lab3.tar")];
        assert_has_only_raft(read_submission(&paths, Lab::Two));
        assert!(
            WorkspaceRule::default()
                .find_unused_code(&paths, Lab::Two)
                .unwrap()
                .is_empty()
        );
    }
    let lab_2 = TarBuilder::empty().add_file("raft.rs", b"// raft.rs\n");
    assert_eq!(
        read_submission_from_bytes(&lab_2.into_bytes(), Lab::Three).unwrap_err(),
        "This is a submission for Lab 2, but Lab 3 is being graded. It must contain raft.rs, \
         server.rs, client.rs and common.rs. Create the archive with `make handin`."
    );
}

#[test]
fn rejects_unsupported_formats() {
    assert_rejected(b"", "The archive is an empty file.");
    let source_code = b"fn main() {}\n".repeat(100);
    assert_rejected(&source_code, "The file is not a tar archive.");
    let rar = b"Rar!\x1a\x07";
    assert_rejected(rar, "The archive is in rar format");
    assert_rejected(&zip_one_file("lab3.rar", rar), "is in rar format");
}

#[test]
fn does_not_open_archives_that_are_nested_too_deeply() {
    let mut bytes = zip_one_file("raft.rs", b"");
    for name in ["c.zip", "b.zip", "a.zip"] {
        bytes = zip_one_file(name, &bytes);
    }
    assert_rejected(&bytes, "common.rs. It contains \"a.zip\".");
}

#[test]
fn rejects_damaged_archives() {
    let tar = TarBuilder::complete_submission().into_bytes();
    assert_rejected(&gzip_bytes(&tar)[..100], "is damaged or truncated.");
    assert_rejected(b"PK\x03\x04", "The zip file is damaged.");
    assert_rejected(&tar[..100], "The file is not a tar archive.");

    // Truncate in the first file, in its padding, in the second header and in the last file.
    for (length, name) in [
        (515, "raft.rs"),
        (700, "raft.rs"),
        (1100, "raft.rs"),
        (3 * 1024 + 520, "common.rs"),
    ] {
        assert_rejected(&tar[..length], &format!("at or after {name:?}."));
    }

    let mut bad_checksum = tar.clone();
    bad_checksum[1024 + 3] ^= 1;
    assert_rejected(&bad_checksum, "at or after \"raft.rs\".");

    let tar = TarBuilder::without_file("raft.rs");
    let wrong_size = tar.add_entry_with_size("raft.rs", EntryType::Regular, 1 << 33, b"");
    assert_rejected(&wrong_size.into_bytes(), "at or after \"raft.rs\".");
}

#[test]
fn rejects_missing_and_duplicate_files() {
    let empty_tar = [0; 10240];
    assert_rejected(
        &empty_tar,
        "The submission is missing raft.rs, server.rs, client.rs, common.rs.",
    );
    assert_rejected(
        &TarBuilder::without_file("client.rs").into_bytes(),
        "The submission is missing client.rs. Create",
    );
    let with_escape_code = TarBuilder::without_file("raft.rs").add_file("a\n\x1b[2J", b"");
    assert_rejected(
        &with_escape_code.into_bytes(),
        "raft.rs. It contains \"a\\n\\u{1b}[2J\".",
    );
    let with_duplicate = TarBuilder::complete_submission().add_file("./raft.rs", b"");
    assert_rejected(
        &with_duplicate.into_bytes(),
        "two different versions of raft.rs; the second is \"./raft.rs\"",
    );
}

#[test]
fn rejects_links_devices_and_sparse_files() {
    let expected = "raft.rs\" must be a regular file";
    for kind in [
        EntryType::Symlink,
        EntryType::Link,
        EntryType::Fifo,
        EntryType::Char,
        EntryType::new(b'V'),
    ] {
        let tar = TarBuilder::without_file("raft.rs").add_entry("raft.rs", kind, b"");
        assert_rejected(&tar.into_bytes(), expected);
    }
    let sparse_header = b"22 GNU.sparse.major=1\n";
    let sparse = TarBuilder::without_file("raft.rs")
        .add_entry("PaxHeader/raft.rs", EntryType::XHeader, sparse_header)
        .add_file("GNUSparseFile.7/raft.rs", b"");
    assert_rejected(&sparse.into_bytes(), expected);
}

#[test]
fn rejects_source_files_that_are_too_large_or_not_utf8() {
    let with_raft = |content: &[u8]| {
        let tar = TarBuilder::without_file("raft.rs");
        tar.add_file("raft.rs", content).into_bytes()
    };
    let mut spaces = vec![b' '; MAX_FILE_BYTES as usize];
    assert!(read_submission_from_bytes(&with_raft(&spaces), Lab::Three).is_ok());
    spaces.push(b' ');
    assert_rejected(&with_raft(&spaces), "\"raft.rs\" has 1048577 bytes");

    let latin1 = with_raft(b"//\n// \xe9t\xe9\n");
    assert_rejected(&latin1, "\"raft.rs\" is not UTF-8 text (line 2)");
    let utf16 = with_raft(b"\xff\xfe/\0/\0\n\0");
    assert_rejected(&utf16, "\"raft.rs\" is UTF-16");
}

/// The paths and contents of a Lab 3 solution that is split into modules.
const SOLUTION_WITH_MODULES: [(&str, &[u8]); 7] = [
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

/// Asserts that `submission` has the text that `make handin` packs for [`SOLUTION_WITH_MODULES`].
#[track_caller]
fn assert_modules_inlined(submission: Result<Submission, String>) {
    let workspace = temp_dir_with_files(&SOLUTION_WITH_MODULES);
    let solution = submission.unwrap().solution;
    assert_eq!(solution.files.len(), solution.lab.files().len());
    for (file, text) in &solution.files {
        assert_eq!(
            *text,
            inline_modules::read_with_inlined_modules(workspace.path(), file.path).unwrap()
        );
    }
    let (_, raft) = &solution.files[0];
    assert!(raft.contains("struct Entry;") && raft.contains("struct Vote;"));
}

#[test]
fn inlines_modules_from_a_workspace_and_ignores_its_old_copies() {
    let workspace = temp_dir_with_files(&SOLUTION_WITH_MODULES);
    for path in [
        "target/handin/lab/raft/src/raft.rs",
        "target/handin/lab/kvraft/src/server.rs",
        ".git/raft.rs",
        "lab3-handin.tar",
    ] {
        handin::write_atomically(&workspace.path().join(path), "stale").unwrap();
    }
    for lab in [Lab::Two, Lab::Three] {
        assert_modules_inlined(read_submission_from_path(workspace.path(), lab));
    }
}

#[test]
fn inlines_modules_from_every_archive_format() {
    let mut tar = TarBuilder::empty();
    for (path, text) in SOLUTION_WITH_MODULES {
        tar = tar.add_file(&format!("./lab3/{path}"), text);
    }
    let tar = tar.into_bytes();
    let windows_paths = SOLUTION_WITH_MODULES
        .map(|(path, text)| (format!("lab3\\{}", path.replace('/', "\\")), text));
    let dir_with_archive = temp_dir_with_files(&[("x.zip", zip_one_file("lab.tar", &tar))]);
    for lab in [Lab::Two, Lab::Three] {
        assert_modules_inlined(read_submission_from_bytes(&tar, lab));
        assert_modules_inlined(read_submission_from_bytes(&gzip_bytes(&tar), lab));
        assert_modules_inlined(read_submission_from_bytes(
            &zip_files(&SOLUTION_WITH_MODULES),
            lab,
        ));
        assert_modules_inlined(read_submission_from_bytes(&zip_files(&windows_paths), lab));
        let nested = zip_one_file("lab3/LAB3.TAR.GZ", &gzip_bytes(&tar));
        assert_modules_inlined(read_submission_from_bytes(&nested, lab));
        assert_modules_inlined(read_submission_from_path(dir_with_archive.path(), lab));
    }
}

#[test]
fn inlines_modules_from_a_flattened_submission() {
    let flat = SOLUTION_WITH_MODULES.map(|(path, text)| (path.rsplit('/').next().unwrap(), text));
    assert_modules_inlined(read_submission_from_bytes(&zip_files(&flat), Lab::Three));

    // Canvas uses such names for files that a student uploaded one by one.
    let canvas_files = flat.map(|(name, text)| {
        let name = format!("bell_LATE_12_34_{}", name.replace(".rs", "-2.rs"));
        (name, text)
    });
    let dir = temp_dir_with_files(&canvas_files);
    let paths = canvas_files.map(|(name, _)| dir.path().join(name));
    assert_modules_inlined(read_submission(&paths, Lab::Three));
}

#[test]
fn grades_the_outer_of_two_nested_workspaces() {
    let zip = zip_files(&[("raft/src/raft.rs", "1"), ("old/raft/src/raft.rs", "2")]);
    let submission = read_submission_from_bytes(&zip, Lab::Two).unwrap();
    assert_eq!(submission.solution.files[0].1, "1");
    let remark = "grading the workspace in \".\", one of 2 in the submission";
    assert_eq!(submission.remarks, [remark]);
}

#[test]
fn rejects_two_sibling_workspaces_unless_they_are_identical() {
    let different = zip_files(&[("a/raft/src/raft.rs", "1"), ("b/raft/src/raft.rs", "2")]);
    let message = read_submission_from_bytes(&different, Lab::Two).unwrap_err();
    assert!(message.contains("two different versions"), "{message}");
    let identical = zip_files(&[("a/raft/src/raft.rs", "1"), ("b/raft/src/raft.rs", "1")]);
    assert!(read_submission_from_bytes(&identical, Lab::Two).is_ok());
}

/// Returns the folder that is graded for `part`, or the folders in doubt. In `layout`, a folder is
/// followed by `=` and a letter for the text of each file. `s` is starter code, and `-` is no file.
fn choose_workspace(layout: &str, part: &str, folder: Option<&str>) -> String {
    let starter = STUDENT_FILES
        .iter()
        .map(|file| (format!("course/starter/{}", file.name), "s"));
    let lab_workspace = temp_dir_with_files(&Vec::from_iter(starter));
    let part: LabPart = part.parse().unwrap();
    let rule = WorkspaceRule {
        folder: folder.map(String::from),
        part: Some(part),
        lab_workspace: Some(lab_workspace.path().into()),
    };
    let mut files = Vec::new();
    for (root, letters) in layout.split(' ').filter_map(|copy| copy.split_once('=')) {
        for (file, letter) in STUDENT_FILES.iter().zip(letters.chars()) {
            if letter != '-' {
                files.push((format!("{root}/{}", file.path), letter.to_string()));
            }
        }
    }
    let choose = |dir: TempDir| match rule
        .read_submission(&[dir.path().into()], part.lab())
        .unwrap()
    {
        Ok(found) => {
            let folder = found.folder.unwrap();
            for (file, text) in found.submission.solution.files {
                assert!(files.contains(&(format!("{folder}/{}", file.path), text)));
            }
            folder
        }
        Err(rejection) => match rejection.kind {
            RejectionKind::SeveralWorkspaces(folders) => folders.join(" or "),
            kind => format!("{kind:?}"),
        },
    };
    let choice = choose(temp_dir_with_files(&files));
    assert_eq!(
        choose(temp_dir_with_files(&[("a.zip", zip_files(&files))])),
        choice
    );
    choice
}

#[test]
fn one_rule_chooses_among_workspaces() {
    for (layout, part, expected) in [
        ("lab2=asss lab3=ssss", "2C", "lab2"),
        ("lab2=asss lab3=bbbb", "2C", "lab2"),
        ("lab2=ssss lab3=bbbb", "2C", "lab3"),
        ("lab2=aaaa lab3=bsss", "3A", "lab2"),
        ("lab2=aaaa Lab_03=bbbb", "3A", "Lab_03"),
        ("lab2=asss lab3=ssss", "3A", "lab3"),
        ("p1=asss p2=bbbb", "3A", "p2"),
        ("p1=asss p2=bbbb", "2", "p1 or p2"),
        ("lab3/a=aaaa lab3/lab3=bbbb", "3A", "lab3/lab3"),
        ("lab2-raft=asss lab3-kv=bbbb", "2", "lab2-raft"),
        ("final=aaaa lab3-old=bbbb", "3A", "final or lab3-old"),
        ("lab2a=asss lab2b=bsss", "2B", "lab2b"),
        ("lab2=asss lab3=bbbb old/lab3=cccc", "3A", "lab3"),
        (".=asss work=bbbb", "3A", "work"),
        (".=aaaa lab3=bbbb", "3A", "."),
        (".=a--- lab3=bbbb", "3A", "lab3"),
        ("a=-b-- b=bbbb", "3A", "b"),
        ("lab2=asss lab3=-bbb", "3A", "Unreadable"),
    ] {
        assert_eq!(choose_workspace(layout, part, None), expected, "{layout}");
    }
}

#[test]
fn the_instructors_folder_wins_if_it_has_a_workspace() {
    let layout = "me/lab2=asss me/p1=bsss me/p11=ssss";
    for (folder, expected) in [("./P1/", "me/p1"), ("p11", "me/p11"), ("p", "me/lab2")] {
        assert_eq!(choose_workspace(layout, "2", Some(folder)), expected);
    }
}

#[test]
fn workspaces_may_be_flattened_or_differ_only_in_a_module() {
    let zip = zip_files(&[
        ("lab3/raft.rs", "mod log;"),
        ("lab3/log.rs", "struct Three;"),
        ("lab2/raft.rs", "mod log;"),
        ("lab2/log.rs", "struct Two;"),
    ]);
    let submission = read_submission_from_bytes(&zip, Lab::Two).unwrap();
    assert!(submission.solution.files[0].1.contains("Two"));
}

#[test]
fn never_reads_files_outside_the_submission() {
    let raft = "#[path = \"../secret.rs\"]\nmod a;\n#[path = \"/etc/passwd\"]\nmod b;\nmod c;\n";
    let parent = temp_dir_with_files(&[("secret.rs", "secret"), ("upload/raft.rs", raft)]);
    let upload = parent.path().join("upload");

    std::os::unix::fs::symlink("../secret.rs", upload.join("c.rs")).unwrap();
    let message = read_submission_from_path(&upload, Lab::Two).unwrap_err();
    let expected_start = "\"c.rs\" must be a regular file";
    assert!(message.starts_with(expected_start), "{message}");

    fs::remove_file(upload.join("c.rs")).unwrap();
    let submission = read_submission_from_path(&upload, Lab::Two).unwrap();
    assert_eq!(submission.solution.files[0].1, raft);
}

#[test]
fn rejects_modules_that_grow_exponentially_when_inlined() {
    // Each file declares the next one as a module twice.
    let mut files = Vec::new();
    let mut name = "raft.rs".to_string();
    for i in 1..20 {
        let next = format!("{i}.rs");
        let text = format!("#[path = {next:?}]\nmod a;\n#[path = {next:?}]\nmod b;\n");
        files.push((name, text));
        name = next;
    }
    let message = read_submission_from_bytes(&zip_files(&files), Lab::Two).unwrap_err();
    assert!(message.contains(" bytes with its modules"), "{message}");
}

#[test]
fn grades_the_newest_archive_that_contains_a_solution() {
    let tar = TarBuilder::complete_submission().into_bytes();
    let dir = temp_dir_with_files(&[
        ("1.tar", tar.clone()),
        ("2.tar.gz", gzip_bytes(&tar)),
        ("3.zip", zip_one_file("a.log", b"")),
    ]);
    assert_eq!(
        read_submission_from_path(dir.path(), Lab::Three)
            .unwrap()
            .remarks,
        ["grading \"2.tar.gz\", the newest of 2 archives"]
    );
}

#[test]
fn an_empty_dir_is_a_rejection_but_an_unreadable_path_is_an_error() {
    let empty_dir = tempfile::tempdir().unwrap();
    let message = read_submission_from_path(empty_dir.path(), Lab::Three).unwrap_err();
    assert!(message.contains("is missing raft.rs"), "{message}");

    for (path, expected) in [
        ("/dev/null", "/dev/null is not a file"),
        ("/no/such/file", "cannot read /no/such/file"),
    ] {
        let error = WorkspaceRule::default()
            .read_submission(&[path.into()], Lab::Three)
            .unwrap_err();
        assert_eq!(error.to_string(), expected);
    }
}

#[test]
fn a_submodule_is_empty_unless_its_folder_has_a_visible_file() {
    let list = "\u{feff}[submodule \"kv\"]\r\n\tPath = \"lab 3\"\r\n\turl = ../kv\r\n";
    for (other_file, expected) in [
        ("labs/lab 3/raft.rs", None),
        ("labs/lab 3/.git", Some("labs/lab 3")),
        ("labs/lab 30/raft.rs", Some("labs/lab 3")),
    ] {
        let files = [("labs/.gitmodules", list), (other_file, "")];
        let zipped = [("labs.zip", zip_files(&files))];
        for dir in [temp_dir_with_files(&files), temp_dir_with_files(&zipped)] {
            let found = Submission::find_empty_submodule(&[dir.path().to_path_buf()]).unwrap();
            assert_eq!(found.as_deref(), expected.map(Path::new), "{other_file}");
        }
    }
}
