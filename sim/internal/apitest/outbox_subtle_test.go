package apitest_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/outbox"
)

var (
	withCache  = outbox.Config{CacheBytes: 1 << 20}
	withWindow = outbox.Config{Window: 5}
	uuidColumn = column{collate: lowerHex}
	lowerHex   = replacing("A", "a", "B", "b", "C", "c", "D", "d", "E", "e", "F", "f")
)

func uuidKey(n int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", n) }

func atOneTime(id string) payment { return payment{ID: id, At: time.Unix(1e9, 0).UTC()} }

func ofTwoKinds(id string) payment { return payment{Cents: strings.Count(id, "😀")} }

func counterToken(old string, _ []byte) string {
	n, _ := strconv.ParseInt(old, 10, 64)
	return fmt.Sprint(n + 1)
}

func counterFromClock(old string, body []byte) string {
	if old == "" {
		return fmt.Sprint(time.Now().UnixNano())
	}
	return counterToken(old, body)
}

func versionToken(_ string, body []byte) string {
	var record struct{ Version int }
	_ = json.Unmarshal(body, &record)
	return fmt.Sprint(record.Version)
}

func hashToken(_ string, body []byte) string { return fmt.Sprintf("%x", sha256.Sum256(body)) }

func clockToken(string, []byte) string { return fmt.Sprint(time.Now().UnixMilli()) }

func TestSubtleMistakesOfTablesAreNamed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit many times")
	}

	upsert := func(stored, sent payment) bool { return stored != sent }
	indexWithTime := func(stored, sent payment) bool { return !stored.At.Equal(sent.At) }
	indexWithCents := func(stored, sent payment) bool { return stored.Cents != sent.Cents }

	const (
		otherRow   = "a row with other contents.*an upsert, or a unique index"
		equalBody  = "equal body that is taken for a resent request"
		twoRecords = "two records and share their rows.*uuid column"
		swapClock  = "Swap gave a key the token.*clock"
		sixthClock = "Atomic gave a key the token.*clock"

		// A read between two writes hides the clock's resolution.
		read, write = time.Millisecond, 800 * time.Microsecond
	)
	tests := []struct {
		name   string
		design design
		want   string
	}{
		{"an upsert", design{letsIn: upsert}, otherRow},
		{"an upsert with a Window", design{letsIn: upsert, config: withWindow}, otherRow},
		{"an upsert with few distinct rows", design{letsIn: upsert, row: ofTwoKinds}, otherRow},
		{"an index with the amount", design{letsIn: indexWithCents}, otherRow},
		{"an index with the time", design{letsIn: indexWithTime, row: atOneTime}, otherRow},
		{"an index with the time and the ID of the row", design{letsIn: indexWithTime, row: atOneTime, idFromRow: true}, otherRow},

		{"chunks of Insert", design{onlyFive: true, insertChunk: 50}, "Insert returned no error.*row 51 of 97.*partial"},
		{"chunks of Insert with a Window", design{onlyFive: true, insertChunk: 33, config: withWindow}, "row 67 of 97.*partial"},
		{"chunks of Find", design{onlyFive: true, findChunk: 50}, "Find omitted row 51 of 97.*partial"},
		{"chunks of commit", design{commitChunk: 25}, "Atomic succeeded.*row 76 of 97.*partial"},
		{"chunks of a limited commit", design{commitChunk: 10, commitLimit: 50}, "Atomic succeeded.*row 41 of 47.*partial"},

		{"an equal first body", design{resends: func(token string) bool { return token == "" }}, equalBody},
		{"an equal later body", design{resends: func(token string) bool { return token != "" }}, equalBody},

		{"uuid in rows", design{key: uuidKey, rowKey: uuidColumn}, twoRecords},
		{"uuid in rows of five requests", design{onlyFive: true, key: uuidKey, rowKey: uuidColumn}, twoRecords},
		{"uuid in rows with a Window", design{key: uuidKey, rowKey: uuidColumn, config: withWindow}, twoRecords},
		{"uuid in rows compared as text", design{key: uuidKey, rowKey: column{alter: lowerHex}}, twoRecords},
		{"uuid in records", design{key: uuidKey, recordKey: uuidColumn}, "share a record and not their rows.*uuid column"},

		{"a counter with a cache", design{swapToken: counterToken, commitToken: counterToken, config: withCache}, "counter per key"},
		{"the version with a cache", design{swapToken: versionToken, commitToken: versionToken, config: withCache}, "counter per key"},
		{"a clock in Swap", design{onlyFive: true, swapToken: clockToken}, swapClock},
		{"a clock in a slow Swap", design{onlyFive: true, swapToken: clockToken, readTime: read, writeTime: write}, swapClock},
		{"a clock in commit", design{commitToken: clockToken}, sixthClock},
		{"a clock in a slow commit", design{commitToken: clockToken, readTime: read, writeTime: write}, sixthClock},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { mustFailWith(t, test.design.test, test.want) })
	}
}

func TestUnusualTablesPassTheChecksOfRequests(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit many times")
	}

	// Only the flag -run can leave out the pipelines, which take most of the time.
	const variable = "GOFERRY_SIM_UNUSUAL_TABLES"
	if os.Getenv(variable) == "" {
		mustReport(t, t.Name(), ".*/^requests", variable+"=yes", `PASS: \w+/a_hash/requests`)
		return
	}

	madeUp := func(entry outbox.Entry[payment]) bool { return entry.Row != atOneTime(entry.ID) }
	notLower := func(key string) bool { return key != lowerHex(key) }

	for name, d := range map[string]design{
		"the ID is a field":                 {idFromRow: true},
		"the ID is a field beside a time":   {idFromRow: true, row: atOneTime},
		"the ID is a field with a Window":   {idFromRow: true, config: withWindow},
		"rows with a constraint":            {row: atOneTime, violates: madeUp},
		"few distinct rows":                 {row: ofTwoKinds},
		"equal rows":                        {row: func(string) payment { return payment{} }},
		"requests of one row":               {config: outbox.Config{MaxRequest: 1}},
		"small transactions with a cache":   {commitLimit: 2, config: withCache},
		"UUIDs as text":                     {key: uuidKey},
		"uuid in records and rows":          {key: uuidKey, recordKey: uuidColumn, rowKey: uuidColumn},
		"uuid in records with a Window":     {key: uuidKey, recordKey: uuidColumn, config: withWindow},
		"only UUIDs in lower case":          {key: uuidKey, rowKey: uuidColumn, swapRejects: notLower},
		"a hash":                            {swapToken: hashToken, commitToken: hashToken},
		"a hash with a cache":               {swapToken: hashToken, commitToken: hashToken, config: withCache},
		"a counter":                         {swapToken: counterToken, commitToken: counterToken},
		"a counter in five requests":        {swapToken: counterToken, onlyFive: true, config: withCache},
		"a counter that starts at the time": {swapToken: counterFromClock, commitToken: counterFromClock, config: withCache},
	} {
		t.Run(name, d.test)
	}
}

func TestEqualRowsAreListedAsNotTried(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit in another process")
	}

	const variable = "GOFERRY_SIM_EQUAL_ROWS"
	if os.Getenv(variable) != "" {
		design{row: func(string) payment { return payment{} }}.test(t)
		return
	}
	mustReport(t, t.Name(), "(requests|six_requests)/none", variable+"=yes", `a duplicate with another row +needs rows`)
}
