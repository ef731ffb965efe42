#!/bin/sh
# Writes the fixtures of a release: what RELEASE/main.go stores when it is built with that release's code.
# Usage: DATABASE_URL=<an empty database> MONGODB_URI=<an empty replica set> ./generate.sh RELEASE
set -eu
release=$1
cd "$(dirname "$0")"
root=$(git rev-parse --show-toplevel)
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
git -C "$root" archive "$release" | tar -x -C "$tree"
mkdir "$tree/bench/fixture"
cp "$release/main.go" "$tree/bench/fixture"
sed 's/^package .*/package main/' ../shop.go >"$tree/bench/fixture/shop.go"

# Set the program's clock back ten years, so that every timer is due whenever the fixtures are read.
clock=$(go env GOROOT)/src/time/time.go
sed 's/^\tsec, nsec, mono := runtimeNow()$/&; sec -= 3653 * 86400/' "$clock" >"$tree/time.txt"
echo "{\"Replace\": {\"$clock\": \"$tree/time.txt\"}}" >"$tree/overlay.json"
go -C "$tree/bench" run -overlay "$tree/overlay.json" ./fixture "$tree/file"

{
	echo "-- Dump of a file written through the API of release $release. Do not edit."
	for name in application_id user_version; do echo "PRAGMA $name = $(sqlite3 "$tree/file" "PRAGMA $name");"; done
	sqlite3 "$tree/file" .dump | grep -Ev '^(PRAGMA foreign_keys|BEGIN TRANSACTION|COMMIT)'
} >"$root/backends/sqlite/testdata/$release.sql"
mkdir -p "$root/backends/postgres/testdata/releases/$release"
pg_dump --schema=goferry --inserts --no-owner "$DATABASE_URL" |
	grep -Ev '^(--|$|SET |\\|SELECT pg_catalog.set_config)' >"$root/backends/postgres/testdata/releases/$release/dump.sql"
mongoexport --uri="$MONGODB_URI" --db=fixture --collection=goferry --jsonFormat=canonical >"$root/backends/mongodb/testdata/$release.jsonl"
