# Prints the percentage of the provided Raft's fingerprint that a source file matches.
#
#   LC_ALL=C awk -f match-provided-raft.awk provided_raft.fingerprint raft.rs
#
# This is `matching_percent` of tools/grading/handin/src/provided_raft.rs for grade-with-cargo,
# which has none of the lab's tools. `cargo test -p autolab` checks that the two agree.

BEGIN {
  TOKENS_PER_HASH = 12
  MAX_TOKEN_BYTES = 4096
  CRC_POLYNOMIAL = 3988292384
  ALL_BITS = 4294967295
  # Each file is one record.
  RS = "\001"
  # awk has no bit operations. BYTE_XOR[256 * a + b] is the exclusive or of two bytes.
  for (a = 0; a < 256; a++)
    for (b = 0; b < 256; b++)
      BYTE_XOR[256 * a + b] = 2 * BYTE_XOR[256 * int(a / 2) + int(b / 2)] + (a + b) % 2
  for (byte = 0; byte < 256; byte++) {
    BYTE_OF[sprintf("%c", byte)] = byte
    crc = byte
    for (bit = 0; bit < 8; bit++) crc = exclusive_or(int(crc / 2), crc % 2 * CRC_POLYNOMIAL)
    CRC_TABLE[byte] = crc
  }
}

NR == 1 { provided_count = split($0, provided); next }
{ source = source $0 }

END {
  for (position = 1; position <= length(source); position += length(token)) {
    token = read_token(position)
    if (token !~ /^([ \t\r\n,{}]|\/\/|\/\*)/) tokens[++token_count] = token
  }
  for (first = 1; first + TOKENS_PER_HASH - 1 <= token_count; first++) {
    sequence = tokens[first]
    for (i = 1; i < TOKENS_PER_HASH; i++) sequence = sequence " " tokens[first + i]
    hashes[crc32(sequence)] = 1
  }
  for (i = 1; i <= provided_count; i++) matching_count += (provided[i] in hashes)
  print int(100 * matching_count / provided_count)
}

# Returns the Rust token, the comment or the white space that begins at `start`.
function read_token(start,    text, closer, size) {
  text = substr(source, start, MAX_TOKEN_BYTES)
  if (text ~ /^\/\*/) return read_block_comment(start)
  if (match(text, /^[bc]?r#*"/)) {
    closer = substr(text, 1, RLENGTH - 1)
    sub(/^[bc]?r/, "\"", closer)
    size = RLENGTH + index(substr(text, RLENGTH + 1), closer) + length(closer) - 1
    return substr(text, 1, size)
  }
  if (match(text, /^([ \t\r\n]+|\/\/[^\n]*)/) ||
      match(text, /^([bc]?"([^"\\]|\\.)*"|b?'([^'\\]|\\.[^']*)')/) ||
      match(text, /^([0-9][0-9_]*\.[0-9]|r#)?[A-Za-z0-9_]*/) && RLENGTH > 0)
    return substr(text, 1, RLENGTH)
  return substr(text, 1, 1)
}

function read_block_comment(start,    end, pair, depth) {
  end = start
  do {
    pair = substr(source, end, 2)
    depth += (pair == "/*") - (pair == "*/")
    end += (pair == "/*" || pair == "*/") ? 2 : 1
  } while (depth > 0 && pair != "")
  return substr(source, start, end - start)
}

# Returns the CRC-32 of `text` as eight hexadecimal digits.
function crc32(text,    crc, i) {
  crc = ALL_BITS
  for (i = 1; i <= length(text); i++) {
    crc = exclusive_or(crc, BYTE_OF[substr(text, i, 1)])
    crc = exclusive_or(int(crc / 256), CRC_TABLE[crc % 256])
  }
  crc = ALL_BITS - crc
  return sprintf("%04x%04x", int(crc / 65536), crc % 65536)
}

function exclusive_or(a, b) {
  if (b == 0) return a
  return 256 * exclusive_or(int(a / 256), int(b / 256)) + BYTE_XOR[a % 256 * 256 + b % 256]
}
