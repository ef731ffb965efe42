#!/bin/sh
# Writes the fixtures of a release's outbox: what fixture/*.go and RELEASE/*.go store when they are built with that release's code.
# It starts its own servers, and needs sqlite3, PostgreSQL's programs, mongod and mongoexport.
# Usage: ./generate.sh RELEASE
set -eu
cd "$(dirname "$0")/$1"
root=$(git rev-parse --show-toplevel)
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
git -C "$root" archive "$1" | tar -x -C "$tree"
mkdir "$tree/bench/fixture"
cp ../fixture/*.go ./*.go "$tree/bench/fixture"
go -C "$tree/bench" run -mod=mod ./fixture "$root"
