//! The handshake in which two servers prove to each other that they know the cluster's secret.
//!
//! ```text
//! caller -> callee   "PEER", the caller's challenge
//! callee -> caller   the callee's name, the callee's challenge, the callee's proof
//! caller -> callee   the caller's proof
//! ```
//!
//! A proof is an HMAC-SHA-256 of the prover's role, the callee's name and both challenges. It is
//! therefore useless in the other direction, to another server, or on another connection. The
//! traffic after the handshake is neither encrypted nor authenticated.

use crate::resp::{protocol_error, read_array, write_array};
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use std::io::{self, BufReader};
use std::net::TcpStream;

/// The first word that a server sends, which distinguishes it from a Redis client.
pub(crate) const PEER_GREETING: &[u8] = b"PEER";

const MAX_MESSAGE_BYTES: usize = 8 << 10;

pub(crate) type Secret = [u8; 32];
pub(crate) type Challenge = [u8; 32];

#[derive(Clone, Copy)]
enum Role {
    Caller = 0,
    Callee = 1,
}

/// The values that both proofs of a handshake cover.
#[derive(Clone, Copy)]
struct Transcript<'a> {
    callee_name: &'a [u8],
    caller_challenge: Challenge,
    callee_challenge: Challenge,
}

impl Transcript<'_> {
    fn mac(&self, secret: &Secret, role: Role) -> Hmac<Sha256> {
        let mut mac = Hmac::<Sha256>::new_from_slice(secret).expect("HMAC accepts any key length");
        // Only the last field varies in length, so two transcripts never have the same bytes.
        mac.update(&[role as u8]);
        mac.update(&self.caller_challenge);
        mac.update(&self.callee_challenge);
        mac.update(self.callee_name);
        mac
    }

    fn prove(&self, secret: &Secret, role: Role) -> Vec<u8> {
        self.mac(secret, role).finalize().into_bytes().to_vec()
    }

    /// Checks a proof in constant time.
    fn verify(&self, secret: &Secret, role: Role, proof: &[u8]) -> io::Result<()> {
        self.mac(secret, role).verify_slice(proof).map_err(|_| {
            protocol_error("it has a different secret. Copy one `secret` file to every machine.")
        })
    }
}

/// Runs the caller's side of the handshake, and checks that the server `expected_name` answered.
pub(crate) fn call(
    stream: &mut BufReader<TcpStream>,
    secret: &Secret,
    expected_name: &str,
    caller_challenge: Challenge,
) -> io::Result<()> {
    write_array(stream.get_ref(), &[PEER_GREETING, &caller_challenge])?;
    let response = read_array(stream, MAX_MESSAGE_BYTES).map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => unknown_handshake_error(),
        _ => error,
    })?;
    let [callee_name, callee_challenge, proof] = &response[..] else {
        return Err(unknown_handshake_error());
    };
    let transcript = Transcript {
        callee_name,
        caller_challenge,
        callee_challenge: parse_challenge(callee_challenge)?,
    };
    transcript.verify(secret, Role::Callee, proof)?;
    if callee_name != expected_name.as_bytes() {
        return Err(protocol_error(format!(
            "it is {}, not {expected_name}. PEERS must be the same on every machine.",
            String::from_utf8_lossy(callee_name)
        )));
    }
    write_array(stream.get_ref(), &[&transcript.prove(secret, Role::Caller)])
}

/// Returns the challenge in a caller's first message.
pub(crate) fn parse_greeting(greeting: &[Vec<u8>]) -> io::Result<Challenge> {
    match greeting {
        [_, challenge] => parse_challenge(challenge),
        _ => Err(unknown_handshake_error()),
    }
}

/// Runs the callee's side of the handshake, after the greeting.
pub(crate) fn answer(
    stream: &mut BufReader<TcpStream>,
    secret: &Secret,
    own_name: &str,
    caller_challenge: Challenge,
) -> io::Result<()> {
    let transcript = Transcript {
        callee_name: own_name.as_bytes(),
        caller_challenge,
        callee_challenge: rand::random(),
    };
    let proof = transcript.prove(secret, Role::Callee);
    let response = [transcript.callee_name, &transcript.callee_challenge, &proof];
    write_array(stream.get_ref(), &response)?;
    match &read_array(stream, MAX_MESSAGE_BYTES)?[..] {
        [proof] => transcript.verify(secret, Role::Caller, proof),
        _ => Err(unknown_handshake_error()),
    }
}

fn parse_challenge(bytes: &[u8]) -> io::Result<Challenge> {
    bytes.try_into().map_err(|_| unknown_handshake_error())
}

fn unknown_handshake_error() -> io::Error {
    protocol_error("it is another program, or another version of the store")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_is_valid_only_for_its_secret_role_and_transcript() {
        let secret = [7; 32];
        let transcript = Transcript {
            callee_name: b"server 0",
            caller_challenge: [1; 32],
            callee_challenge: [2; 32],
        };
        let proof = transcript.prove(&secret, Role::Caller);
        assert!(transcript.verify(&secret, Role::Caller, &proof).is_ok());
        assert!(transcript.verify(&secret, Role::Callee, &proof).is_err());
        assert!(transcript.verify(&[8; 32], Role::Caller, &proof).is_err());
        assert!(
            transcript
                .verify(&secret, Role::Caller, &proof[..16])
                .is_err()
        );

        let mut others = [transcript; 3];
        others[0].callee_name = b"server 1";
        others[1].caller_challenge = [3; 32];
        others[2].callee_challenge = [3; 32];
        for other in others {
            assert!(other.verify(&secret, Role::Caller, &proof).is_err());
        }
    }
}
