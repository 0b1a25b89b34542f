//! The handshake in which two servers prove to each other that they know the cluster's secret.
//!
//! ```text
//! caller -> callee   "PEER", the caller's challenge and members
//! callee -> caller   the callee's name, challenge, members and proof
//! caller -> callee   the caller's proof
//! ```
//!
//! "Members" is a server's encoded introduction, which identifies its cluster (see
//! [`crate::membership`]). This module treats it as plain bytes.
//!
//! A proof is an HMAC-SHA-256 of the prover's role and all the other values. It is therefore
//! useless in the other direction, to another server, or on another connection. The traffic after
//! the handshake is neither encrypted nor authenticated.

use crate::resp::{protocol_error, read_array, write_array};
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use std::io::{self, BufReader};
use std::net::TcpStream;

/// The first word that a server sends, which distinguishes it from a Redis client.
pub(crate) const PEER_GREETING: &[u8] = b"PEER";

const MAX_HANDSHAKE_MESSAGE_BYTES: usize = 8 << 10;

pub(crate) type Secret = [u8; 32];
pub(crate) type Challenge = [u8; 32];

#[derive(Clone, Copy)]
enum Role {
    Caller = 0,
    Callee = 1,
}

/// The values that the two servers exchange in a handshake. Each server's proof is an HMAC of all
/// of them.
#[derive(Clone, Copy)]
struct HandshakeTranscript<'a> {
    callee_name: &'a [u8],
    caller_challenge: Challenge,
    callee_challenge: Challenge,
    caller_members: &'a [u8],
    callee_members: &'a [u8],
}

impl HandshakeTranscript<'_> {
    fn mac(&self, secret: &Secret, role: Role) -> Hmac<Sha256> {
        let mut mac = Hmac::<Sha256>::new_from_slice(secret).expect("HMAC accepts any key length");
        mac.update(&[role as u8]);
        mac.update(&self.caller_challenge);
        mac.update(&self.callee_challenge);
        for field in [self.callee_name, self.caller_members, self.callee_members] {
            // With the lengths, two transcripts never have the same bytes.
            mac.update(&(field.len() as u64).to_le_bytes());
            mac.update(field);
        }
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

/// Performs the handshake as the server that opened the connection, and checks that the server
/// `expected_name` answered. Returns that server's encoded list of cluster members.
pub(crate) fn handshake_as_caller(
    stream: &mut BufReader<TcpStream>,
    secret: &Secret,
    expected_name: &str,
    caller_challenge: Challenge,
    caller_members: &[u8],
) -> io::Result<Vec<u8>> {
    write_array(
        stream.get_ref(),
        &[PEER_GREETING, &caller_challenge, caller_members],
    )?;
    let response =
        read_array(stream, MAX_HANDSHAKE_MESSAGE_BYTES).map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => unknown_handshake_error(),
            _ => error,
        })?;
    let [callee_name, callee_challenge, callee_members, proof] = &response[..] else {
        return Err(unknown_handshake_error());
    };
    let transcript = HandshakeTranscript {
        callee_name,
        caller_challenge,
        callee_challenge: parse_challenge(callee_challenge)?,
        caller_members,
        callee_members,
    };
    transcript.verify(secret, Role::Callee, proof)?;
    if callee_name != expected_name.as_bytes() {
        return Err(protocol_error(format!(
            "it is {}, not {expected_name}. PEERS must be the same on every machine.",
            String::from_utf8_lossy(callee_name)
        )));
    }
    write_array(stream.get_ref(), &[&transcript.prove(secret, Role::Caller)])?;
    Ok(callee_members.clone())
}

/// The first message of a handshake, which is sent by the server that opened the connection.
pub(crate) struct Greeting<'a> {
    pub(crate) challenge: Challenge,
    pub(crate) members: &'a [u8],
}

pub(crate) fn parse_greeting(words: &[Vec<u8>]) -> io::Result<Greeting<'_>> {
    let [_, challenge, members] = words else {
        return Err(unknown_handshake_error());
    };
    let challenge = parse_challenge(challenge)?;
    Ok(Greeting { challenge, members })
}

/// Performs the rest of the handshake as the server that accepted the connection, after it has
/// received the `greeting`.
pub(crate) fn handshake_as_callee(
    stream: &mut BufReader<TcpStream>,
    secret: &Secret,
    own_name: &str,
    own_members: &[u8],
    greeting: &Greeting<'_>,
) -> io::Result<()> {
    let transcript = HandshakeTranscript {
        callee_name: own_name.as_bytes(),
        caller_challenge: greeting.challenge,
        callee_challenge: rand::random(),
        caller_members: greeting.members,
        callee_members: own_members,
    };
    let proof = transcript.prove(secret, Role::Callee);
    let response = [
        transcript.callee_name,
        &transcript.callee_challenge,
        own_members,
        &proof,
    ];
    write_array(stream.get_ref(), &response)?;
    match &read_array(stream, MAX_HANDSHAKE_MESSAGE_BYTES)?[..] {
        [proof] => transcript.verify(secret, Role::Caller, proof),
        _ => Err(unknown_handshake_error()),
    }
}

fn parse_challenge(bytes: &[u8]) -> io::Result<Challenge> {
    bytes.try_into().map_err(|_| unknown_handshake_error())
}

pub(crate) fn unknown_handshake_error() -> io::Error {
    protocol_error("it is another program, or another version of the store")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_is_valid_only_for_its_secret_role_and_transcript() {
        let secret = [7; 32];
        let transcript = HandshakeTranscript {
            callee_name: b"server 0",
            caller_challenge: [1; 32],
            callee_challenge: [2; 32],
            caller_members: b"ab",
            callee_members: b"c",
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

        let mut others = [transcript; 6];
        others[0].callee_name = b"server 1";
        others[1].caller_challenge = [3; 32];
        others[2].callee_challenge = [3; 32];
        others[3].caller_members = b"xy";
        others[4].callee_members = b"x";
        others[5].caller_members = b"a";
        others[5].callee_members = b"bc";
        for other in others {
            assert!(other.verify(&secret, Role::Caller, &proof).is_err());
        }
    }
}
