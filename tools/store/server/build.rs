//! Computes the fingerprint of the student's code for `src/fingerprint.rs`.
//!
//! Any token can affect what the stored bytes mean, as when two arguments of a helper are swapped.
//! So only comments, layout and statements that print are left out.

use crc32fast::Hasher;
use proc_macro2::TokenTree::{Group, Ident, Punct};
use proc_macro2::{TokenStream, TokenTree};
use std::path::{Path, PathBuf};
use std::{fs, io};

const SOURCE_FOLDERS: [&str; 2] = ["../../../raft/src", "../../../kvraft/src"];

const PRINT_MACROS: [&str; 3] = ["dprintf", "eprintln", "println"];

fn main() -> io::Result<()> {
    let mut hasher = Hasher::new();
    for folder in SOURCE_FOLDERS {
        println!("cargo::rerun-if-changed={folder}");
        hash_folder(&mut hasher, Path::new(folder))?;
    }
    println!("cargo::rerun-if-changed=reference-fingerprint");
    let mut fingerprint = format!("{:08x}", hasher.finalize());
    if fingerprint == fs::read_to_string("reference-fingerprint")?.trim() {
        fingerprint = "reference".to_string();
    }
    println!("cargo::rustc-env=CODE_FINGERPRINT={fingerprint}");
    Ok(())
}

fn hash_folder(hasher: &mut Hasher, folder: &Path) -> io::Result<()> {
    let entries = fs::read_dir(folder)?.map(|entry| Ok(entry?.path()));
    let mut paths = entries.collect::<io::Result<Vec<PathBuf>>>()?;
    paths.sort();
    for path in paths {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() {
            hash_folder(hasher, &path)?;
        } else if name.ends_with(".rs") && !name.starts_with('.') {
            let source = String::from_utf8_lossy(&fs::read(&path)?).replace("\r\n", "\n");
            hasher.update(name.as_bytes());
            // A file with invalid tokens is either unused, or fails the build with a better error.
            hash_tokens(hasher, source.parse().unwrap_or_default());
        }
    }
    Ok(())
}

fn hash_tokens(hasher: &mut Hasher, stream: TokenStream) {
    let tokens = Vec::from_iter(stream);
    let mut rest = &tokens[..];
    while let [token, tail @ ..] = rest {
        if let Some(after) = skip_ignored(rest) {
            rest = after;
            continue;
        }
        if let Group(group) = token {
            hasher.update(b"(");
            hash_tokens(hasher, group.stream());
            hasher.update(b")");
        } else {
            hasher.update(format!("{token} ").as_bytes());
        }
        rest = tail;
    }
}

/// If `tokens` start with a doc comment, a statement that prints, or a trailing comma, returns the
/// tokens after it.
fn skip_ignored(tokens: &[TokenTree]) -> Option<&[TokenTree]> {
    match tokens {
        [Punct(hash), Group(attribute), rest @ ..]
        | [Punct(hash), Punct(_), Group(attribute), rest @ ..]
            if hash.as_char() == '#' && attribute.stream().to_string().starts_with("doc") =>
        {
            Some(rest)
        }
        [Ident(name), Punct(_), Group(_), Punct(end), rest @ ..]
            if PRINT_MACROS.iter().any(|print| name == print) && end.as_char() == ';' =>
        {
            Some(rest)
        }
        [Punct(comma)] if comma.as_char() == ',' => Some(&[]),
        _ => None,
    }
}
