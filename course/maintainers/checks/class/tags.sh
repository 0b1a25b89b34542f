#!/usr/bin/env bash
# tags.sh FOLDER: plays two evenings of a course whose students hand in by the tag lab3.
set -eu
collect_tag=$PWD/course/collect-tag
cd "$1"
printf 'Name,Login\nAnna Bell,anna\nBen Cole,ben\nDan Egan,dan\nEva Falk,eva\n' >roster.csv

# git_as STUDENT ARGUMENT...: runs git in the student's own repository.
git_as() {
  git -c user.name="$1" -c user.email="$1@example.edu" -C "remotes/$1" "${@:2}"
}

commit() {
  echo "// $2 of $1" >"remotes/$1/raft.rs"
  git_as "$1" add raft.rs
  git_as "$1" commit --quiet --message "$2"
}

# collect EVENING: runs the manual's command, and prints the commit that each copy is at.
collect() {
  "$collect_tag" lab3 clones handins 2>&1 | sed "s/^/$1: /"
  echo "$1: $(for copy in handins/*; do git -C "$copy" log -1 --format=%s; done | xargs)"
}

export GIT_{AUTHOR,COMMITTER}_DATE='2026-12-01 12:00:00 +0000'
for student in anna ben dan eva; do
  git init --quiet --initial-branch main "remotes/$student"
  commit "$student" first
done
git_as anna tag lab3
git_as ben tag --annotate --message Done lab3
# Dan goes on working on a branch that has the tag's name.
git_as dan tag lab3
git_as dan switch --quiet --create lab3
commit dan later
for student in anna ben dan eva; do
  git clone --quiet "remotes/$student" "clones/labs-$student"
done
collect "first evening"

export GIT_{AUTHOR,COMMITTER}_DATE='2026-12-02 12:00:00 +0000'
for student in anna ben eva; do
  commit "$student" second
done
git_as anna tag --force lab3 >/dev/null
git_as ben tag --force --annotate --message Fixed lab3 >/dev/null
git_as eva tag lab3
commit anna later
collect "second evening"
