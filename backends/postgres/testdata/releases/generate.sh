#!/bin/sh
# Writes RELEASE/dump.sql: what RELEASE/main.go stores when it is built with that release's code.
# Usage: DATABASE_URL=<an empty database> ./generate.sh RELEASE
set -eu
cd "$(dirname "$0")/$1"
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
git -C "$(git rev-parse --show-toplevel)" archive "$1" | tar -x -C "$tree"
mkdir "$tree/backends/postgres/fixture"
cp main.go "$tree/backends/postgres/fixture"
go -C "$tree/backends/postgres" run ./fixture
pg_dump --schema=goferry --inserts --no-owner --file="$tree/dump" "$DATABASE_URL"
grep -Ev '^(--|$|SET |\\|SELECT pg_catalog.set_config)' "$tree/dump" >dump.sql
