#!/usr/bin/env bash
# classroom.sh FOLDER: writes the clones of a course that has one repository with a folder per lab.
# Every student commits a correct solution. Those for Lab 2 go in handins2, and the rest in handins3.
set -eu
lab=$PWD
mkdir -p "$1"
cd "$1"
printf 'Name,Login\nDan Egan,dan\nGus Holm,gus\nIda Jung,ida\n' >roster.csv

# git_in CLONE ARGUMENT...: runs git as the clone's owner.
git_in() {
  git -c user.name="${1##*-}" -c user.email="${1##*-}@example.edu" -C "$@"
}

commit() {
  git_in "$1" add --all
  git_in "$1" commit --quiet --message work
}

hand_out() {
  "$lab/course/starter/pack" "$1.tar"
  tar -xf "$1.tar" -C staff
  commit staff
}

git init --quiet --initial-branch main staff
hand_out lab2
raft=$lab/course/right/terse/raft/src/raft.rs
for clone in handins{2,3}/labs-{dan,gus}; do
  git clone --quiet staff "$clone"
  # This Raft does not restore its state yet.
  sed 's/[a-z_.]*read_raft_state()/Vec::<u8>::new()/' "$raft" >"$clone/lab2/raft/src/raft.rs"
  commit "$clone"
done

# Dan pulls lab3/, Gus never does, and Ida has it from the start.
hand_out lab3
for handins in handins2 handins3; do
  git_in $handins/labs-dan pull --quiet --no-rebase --no-edit
  git clone --quiet staff $handins/labs-ida
done
for clone in handins2/*; do
  cp "$raft" "$clone/lab2/raft/src"
  commit "$clone"
done
for workspace in handins3/labs-{dan/lab3,gus/lab2,ida/lab3}; do
  cp -r "$lab"/course/right/model/* "$workspace"
  commit "${workspace%/*}"
done
