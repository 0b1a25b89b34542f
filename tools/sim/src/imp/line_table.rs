//! Reads the executable's debug information to find the machine code of source lines.

use super::executable::Executable;
use gimli::{Dwarf, EndianSlice, FileEntry, LineProgramHeader, LittleEndian, Unit};
use object::read::elf::ElfFile64;
use object::{Object, ObjectSection};
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

type Reader<'a> = EndianSlice<'a, LittleEndian>;

/// Returns the address of the first instruction of each stretch of code that was compiled from a
/// line of a wanted file. Returns `None` if the debug information cannot be read.
pub(super) fn find_line_starts(
    executable: &Executable,
    is_wanted: fn(&Path) -> bool,
) -> Option<BTreeSet<usize>> {
    let bytes = std::fs::read("/proc/self/exe").ok()?;
    let file: ElfFile64<'_, object::LittleEndian> = ElfFile64::parse(&*bytes).ok()?;
    let dwarf = Dwarf::load(|id| {
        let data = match file.section_by_name(id.name()) {
            Some(section) => section.data()?,
            None => &[],
        };
        object::Result::Ok(Reader::new(data, LittleEndian))
    });
    let dwarf = dwarf.ok()?;
    let mut addresses = BTreeSet::new();
    let mut headers = dwarf.units();
    while let Some(header) = headers.next().ok()? {
        let unit = dwarf.unit(header).ok()?;
        add_line_starts(executable, &dwarf, &unit, is_wanted, &mut addresses).ok()?;
    }
    Some(addresses)
}

fn add_line_starts(
    executable: &Executable,
    dwarf: &Dwarf<Reader<'_>>,
    unit: &Unit<Reader<'_>>,
    is_wanted: fn(&Path) -> bool,
    addresses: &mut BTreeSet<usize>,
) -> gimli::Result<()> {
    let Some(program) = unit.line_program.clone() else {
        return Ok(());
    };
    let header = program.header();
    let mut wanted_files = Vec::new();
    // The first file has number 0 or 1, depending on the version of DWARF.
    for number in 0..=header.file_names().len() as u64 {
        if let Some(file) = header.file(number)
            && is_wanted(&file_path(dwarf, unit, header, file)?)
        {
            wanted_files.push(number);
        }
    }
    if wanted_files.is_empty() {
        return Ok(());
    }

    let mut rows = program.rows();
    // Whether the current sequence of rows describes code that is in the executable. The linker
    // keeps the rows of the functions that it removes, and lets them start at address 0.
    let mut is_sequence_linked = None;
    while let Some((_, row)) = rows.next_row()? {
        let address = executable.load_bias.wrapping_add(row.address() as usize);
        let is_linked = *is_sequence_linked.get_or_insert(executable.code.contains(&address));
        if row.end_sequence() {
            is_sequence_linked = None;
        } else if is_linked && row.line().is_some() && wanted_files.contains(&row.file_index()) {
            addresses.insert(address);
        }
    }
    Ok(())
}

fn file_path(
    dwarf: &Dwarf<Reader<'_>>,
    unit: &Unit<Reader<'_>>,
    header: &LineProgramHeader<Reader<'_>>,
    file: &FileEntry<Reader<'_>>,
) -> gimli::Result<PathBuf> {
    let mut parts = Vec::from_iter(unit.comp_dir);
    if let Some(directory) = file.directory(header) {
        parts.push(dwarf.attr_string(unit, directory)?);
    }
    parts.push(dwarf.attr_string(unit, file.path_name())?);
    // An absolute part replaces the ones before it.
    Ok(PathBuf::from_iter(
        parts.iter().map(|part| OsStr::from_bytes(part.slice())),
    ))
}
