//! Recognizes a file by its first bytes, and scans it as text or as an archive.

use std::{
    cell::Cell,
    fs::File,
    io::{self, BufReader, Cursor, Read, Seek},
    mem,
};

use flate2::read::MultiGzDecoder;

use crate::{
    lfs,
    limits::{ARCHIVE_DEPTH, ARCHIVE_MEMBERS, EXPANSION_BYTES, EXPANSION_RATIO, NESTED_ZIP_BYTES, TAR_HEADER_BYTES},
    project::IGNORE_FILE,
    report::Report,
    text, utf16,
    workers::Job,
    zip_member,
};

const ZIP_MAGIC: &[u8] = b"PK\x03\x04";
const UNSUPPORTED: [(&[u8], &str); 7] = [
    (b"\xfd7zXZ\0", "xz"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"7z\xbc\xaf\x27\x1c", "7z"),
    (b"Rar!\x1a\x07", "rar"),
    (b"\x04\x22\x4d\x18", "lz4"),
    (b"# v2 git bundle\n", "Git bundle"),
    (b"# v3 git bundle\n", "Git bundle"),
];

/// What one thread has found, and its buffer.
#[derive(Default)]
pub(crate) struct Worker {
    pub(crate) report: Report,
    /// The Git LFS object that the last stream points to.
    pub(crate) lfs_object: Option<String>,
    buffer: Vec<u8>,
}

/// What the archives within one file may still use.
struct Budget {
    bytes: Cell<u64>,
    members: Cell<u64>,
}

impl Budget {
    fn of(size: u64) -> Budget {
        let bytes = size.saturating_mul(EXPANSION_RATIO).saturating_add(EXPANSION_BYTES);
        Budget { bytes: Cell::new(bytes), members: Cell::new(ARCHIVE_MEMBERS) }
    }

    /// Fails once either limit is reached, so that the enclosing archives stop too.
    fn spend(&self, bytes: u64, members: u64) -> io::Result<()> {
        self.bytes.set(self.bytes.get().saturating_sub(bytes));
        self.members.set(self.members.get().saturating_sub(members));
        match (self.bytes.get(), self.members.get()) {
            (0, _) => Err(io::Error::other(format!("the archive expands to more than {EXPANSION_RATIO} times its size"))),
            (_, 0) => Err(io::Error::other(format!("the archive has {ARCHIVE_MEMBERS} members or more"))),
            _ => Ok(()),
        }
    }
}

/// Charges decompressed bytes to the budget.
struct Metered<'a, R>(R, &'a Budget);

impl<R: Read> Read for Metered<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        self.1.spend(count as u64, 0).map(|()| count)
    }
}

/// Where in a file's archives the scan is.
#[derive(Clone, Copy)]
struct Place<'a> {
    job: &'a Job<'a>,
    path: &'a str,
    budget: &'a Budget,
    depth: usize,
}

impl Worker {
    /// Scans a stream of about `size` bytes. With `file`, a zip archive is read from there rather than from memory.
    pub(crate) fn scan(&mut self, job: &Job<'_>, path: &str, size: u64, source: &mut dyn Read, file: Option<&File>) {
        self.member(Place { job, path, budget: &Budget::of(size), depth: 0 }, source, file);
    }

    fn member(&mut self, place: Place<'_>, source: &mut dyn Read, file: Option<&File>) {
        if let Err(error) = self.content(place, source, file) {
            self.report.fail(place.path, format!("not read to its end: {error}"));
        }
    }

    fn content(&mut self, place: Place<'_>, source: &mut dyn Read, file: Option<&File>) -> io::Result<()> {
        self.buffer.clear();
        let filled = text::fill(&mut self.buffer, source);
        let mut ended = io::empty();
        let source: &mut dyn Read = if matches!(filled, Ok(false)) { source } else { &mut ended };
        let head = self.buffer.as_slice();
        let is_zip = head.starts_with(ZIP_MAGIC);
        let is_gzip = head.starts_with(b"\x1f\x8b\x08");
        let is_tar = matches!(head.get(257..263), Some(b"ustar\0" | b"ustar ")) && head[..257].contains(&0);
        if let Some(format) = unsupported_format(head) {
            self.report.fail(
                place.path,
                format!("{format} archives are not supported; unpack it, or exclude it with --exclude or in {IGNORE_FILE}"),
            );
            return Ok(());
        }
        if place.depth == 0 {
            self.lfs_object = lfs::object_id(head);
        }
        let file_type = place.job.matcher.file_type(place.path);
        let scanned = if is_zip || is_gzip || is_tar {
            if place.depth >= ARCHIVE_DEPTH {
                return Err(io::Error::other(format!("archives are nested more than {ARCHIVE_DEPTH} deep")));
            }
            let place = Place { depth: place.depth + 1, ..place };
            let mut whole = Cursor::new(mem::take(&mut self.buffer)).chain(source);
            match file {
                Some(file) if is_zip => self.zip(place, BufReader::new(file)),
                None if is_zip => in_memory(&mut whole).and_then(|bytes| self.zip(place, bytes)),
                _ if is_gzip => self.content(place, &mut Metered(MultiGzDecoder::new(whole), place.budget), None),
                _ => self.tar(place, &mut whole),
            }
        } else if let Some(order) = utf16::detect(head) {
            let first = self.report.findings.len();
            let whole = Cursor::new(mem::take(&mut self.buffer)).chain(source);
            let scanned = text::scan(
                place.job,
                place.path,
                file_type,
                &mut self.buffer,
                &mut utf16::Transcoder::new(whole, order),
                &mut self.report,
            );
            self.report.findings[first..].iter_mut().for_each(|finding| finding.encodings.insert(0, "utf-16"));
            scanned
        } else {
            text::scan(place.job, place.path, file_type, &mut self.buffer, source, &mut self.report)
        };
        filled.and(scanned)
    }

    fn zip(&mut self, place: Place<'_>, source: impl Read + Seek) -> io::Result<()> {
        let mut archive = zip::ZipArchive::new(source)?;
        for index in 0..archive.len() {
            place.budget.spend(0, 1)?;
            let path = format!("{}!{}", place.path, archive.name_for_index(index).and_then(Result::ok).unwrap_or_default());
            match zip_member::open(&mut archive, index) {
                Ok(None) => {}
                Ok(Some(member)) => self.member(Place { path: &path, ..place }, &mut Metered(member, place.budget), None),
                Err(error) => self.report.fail(&path, error.to_string()),
            }
        }
        Ok(())
    }

    /// Reads raw entries, because the library would load an extended header of any size into memory.
    fn tar(&mut self, place: Place<'_>, source: &mut dyn Read) -> io::Result<()> {
        // The library's messages quote the damaged header.
        let damaged = |_| place.budget.spend(0, 0).err().unwrap_or_else(|| io::Error::other("the tar archive is damaged"));
        let mut archive = tar::Archive::new(source);
        let mut long_name = None;
        archive.set_ignore_zeros(true);
        for entry in archive.entries()?.raw(true) {
            place.budget.spend(0, 1)?;
            let mut entry = entry.map_err(damaged)?;
            let kind = entry.header().entry_type();
            if kind.is_gnu_longname() || kind.is_pax_local_extensions() {
                let mut header = Vec::new();
                entry.by_ref().take(TAR_HEADER_BYTES).read_to_end(&mut header)?;
                let pax_path = || tar::PaxExtensions::new(&header).flatten().find(|field| field.key() == Ok("path"));
                let name = if kind.is_gnu_longname() {
                    header.split(|byte| *byte == 0).next()
                } else {
                    pax_path().map(|field| field.value_bytes())
                };
                long_name = name.map(<[u8]>::to_vec);
            } else if !kind.is_gnu_longlink() {
                let name = long_name.take().unwrap_or_else(|| entry.path_bytes().into_owned());
                let path = format!("{}!{}", place.path, String::from_utf8_lossy(&name).trim_start_matches("./"));
                if entry.size() > 0 {
                    self.member(Place { path: &path, ..place }, &mut entry, None);
                }
            }
        }
        Ok(())
    }
}

fn unsupported_format(head: &[u8]) -> Option<&'static str> {
    match head {
        // The digit is the block size.
        [b'B', b'Z', b'h', b'1'..=b'9', rest @ ..] if rest.starts_with(b"1AY&SY") => Some("bzip2"),
        _ => UNSUPPORTED.iter().find(|(magic, _)| head.starts_with(magic)).map(|(_, format)| *format),
    }
}

fn in_memory(source: &mut dyn Read) -> io::Result<Cursor<Vec<u8>>> {
    let mut bytes = Vec::new();
    if source.take(NESTED_ZIP_BYTES).read_to_end(&mut bytes)? as u64 == NESTED_ZIP_BYTES {
        return Err(io::Error::other(format!(
            "a zip archive of {} MiB or more is read only as a file of its own",
            NESTED_ZIP_BYTES >> 20
        )));
    }
    Ok(Cursor::new(bytes))
}
