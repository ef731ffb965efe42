package apitest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

type tableKit = sim.Kit[outbox.Table[payment], error, string, string, string, outbox.Record[[]string, payment], outbox.Result[payment]]

func (s schema) kit(window int) *tableKit {
	open := func(*testing.T) *database { return s.open() }
	kit := sim.ForOutbox(open, outbox.Config{Window: window}, func(id string) payment { return payment{Note: id} })
	kit.VirtualTime, kit.Histories = true, 1
	if window > 0 {
		kit.View = storedIDs
	}
	return kit
}

func withPlainNames(kit *tableKit) *tableKit {
	kit.Key = func(n int) string { return fmt.Sprint("key", n) }
	kit.Input = func(_ string, n int) string { return fmt.Sprint("id", n) }
	return kit
}

func withKeyPrefix(prefix string, kit *tableKit) *tableKit {
	key := kit.Key
	kit.Key = func(n int) string { return prefix + key(n) }
	return kit
}

// recoded respaces and reorders JSON. Unless exact is set, its numbers pass through a float64.
func recoded(exact bool) func(string) string {
	return func(body string) string {
		decoder := json.NewDecoder(strings.NewReader(body))
		if exact {
			decoder.UseNumber()
		}
		var value any
		if err := decoder.Decode(&value); err != nil {
			panic(err)
		}
		encoded, _ := json.MarshalIndent(value, "", " ")
		return string(encoded)
	}
}

// mustFailWith runs test in another process, where it must fail with a text that matches want.
func mustFailWith(t *testing.T, test func(*testing.T), want string) {
	t.Helper()
	if os.Getenv(isFailing) != "" {
		test(t)
		return
	}

	t.Parallel()
	if said, err := failElsewhere(t); err == nil || !regexp.MustCompile("(?s)"+want).MatchString(said) {
		t.Errorf("got %v, want a failure with %q:\n%s", err, want, said)
	}
}

func TestTablesThatAlterNamesOrBodiesFail(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit many times")
	}

	padded := func(name string) string { return strings.TrimRight(name, " ") }
	onlyID := func(_, id string) string { return id }
	joined := func(key, id string) string { return key + ":" + id }
	tests := []struct {
		name   string
		schema schema
		want   string
	}{
		{"keys ignore case", schema{key: column{collate: ignoreCase}}, "share one state.*collation"},
		{"keys ignore trailing spaces", schema{key: column{collate: padded}}, "share one state.*collation"},
		{"keys ignore accents", schema{key: column{collate: replacing("é", "e")}}, "share one state.*collation"},
		{"emoji are equal", schema{key: column{collate: replacing("😁", "😀")}}, "share one state.*collation"},
		{"keys lose their slashes", schema{key: column{collate: replacing("/", "_")}}, "share one state.*replaced"},
		{"keys are cut", schema{key: column{alter: cutAt(512)}}, "returns no record.*first bytes"},
		{"listed keys are cut", schema{listedKey: column{alter: cutAt(255)}}, "not listed.*first bytes"},
		{"keys of rows ignore case", schema{rowKey: column{collate: ignoreCase}}, "taken for a duplicate.*collation"},
		{"IDs ignore case", schema{id: column{collate: ignoreCase}}, "collation"},
		{"IDs are cut", schema{id: column{alter: cutAt(512)}}, "600 bytes.*booked twice.*INSERT IGNORE"},
		{"the primary key is the ID", schema{primaryKey: onlyID}, "without the key's column"},
		{"an upsert moves the row", schema{primaryKey: onlyID, upserts: true}, "without the key's column"},
		{"key:id with an upsert", schema{primaryKey: joined, upserts: true}, "after the other rows.*joins the key"},
		{"key:id", schema{primaryKey: joined}, "joins the key and the ID"},
		{"id#key", schema{primaryKey: func(key, id string) string { return id + "#" + key }}, "joins the key and the ID"},
		{"bodies are cut", schema{body: column{alter: cutAt(65_535)}}, "70,000 bytes.*BLOB"},
		{"first bodies are cut", schema{body: column{limit: 65_535}, createCuts: true}, "70,000 bytes.*INSERT IGNORE"},
		{"numbers are rounded", schema{body: column{alter: recoded(false)}}, "63 bits.*decodes the JSON"},
		{"empty lists become objects", schema{body: column{alter: replacing("[]", "{}")}}, "empty list.*decodes the JSON"},
		{"bodies lose emoji", schema{body: column{alter: replacing("😀", "?")}}, "character set"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { mustFailWith(t, test.schema.kit(0).Test, test.want) })
		t.Run(test.name+" with a Window", func(t *testing.T) { mustFailWith(t, test.schema.kit(5).Test, test.want) })
	}

	t.Run("Find takes any ID", func(t *testing.T) {
		mustFailWith(t, schema{id: column{limit: 512}, findTakesAll: true}.kit(0).Test, "Reject such a name in Find")
	})
	t.Run("rows are cut", func(t *testing.T) {
		mustFailWith(t, schema{note: column{alter: cutAt(512)}}.kit(0).Test, "other contents")
	})
	t.Run("keys with a prefix", func(t *testing.T) {
		mustFailWith(t, withKeyPrefix("a run/", schema{key: column{collate: ignoreCase}}.kit(0)).Test, `new key "a run/\w+Ann"`)
	})
	t.Run("plain names", func(t *testing.T) {
		mustFailWith(t, withPlainNames(schema{primaryKey: onlyID}.kit(0)).Test, "without the key's column")
	})
}

func TestTablesThatRejectOrKeepPass(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit many times")
	}

	narrow := schema{key: column{limit: 255}, id: column{limit: 255}, body: column{limit: 65_535}}

	probing := schema{}.kit(5)
	var known []string
	for n := range 200 {
		known = append(known, probing.Input("", n))
	}
	probing.View = func(table outbox.Table[payment], ctx context.Context, key string) ([]string, error) {
		ids, err := storedIDs(table, ctx, key)
		return slices.DeleteFunc(ids, func(id string) bool { return !slices.Contains(known, id) }), err
	}

	bounded := schema{id: column{limit: 255}, findTakesAll: true}.kit(0)
	bounded.Input = func(_ string, n int) string { return cutAt(255)(sim.AnyText(n)) }

	for name, kit := range map[string]*tableKit{
		"names of 255 bytes":                 narrow.kit(0),
		"names of 255 bytes with a Window":   narrow.kit(5),
		"reordered JSON":                     schema{body: column{alter: recoded(true)}}.kit(5),
		"a row repeats its ID within limits": schema{note: column{limit: 512}}.kit(0),
		"View knows only the IDs of Input":   probing,
		"Input rules out long IDs":           bounded,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			kit.Test(t)
		})
	}
}

func TestKitsShareATable(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit twice")
	}

	table := schema{id: column{limit: 512}}.open()
	for _, prefix := range []string{"1/", "2/"} {
		t.Run(prefix, func(t *testing.T) {
			t.Parallel()
			kit := withKeyPrefix(prefix, schema{}.kit(5))
			kit.Open = func(*testing.T) outbox.Table[payment] { return table }
			kit.Seed = 1
			kit.Test(t)
		})
	}

	t.Cleanup(func() {
		for key, record := range table.records {
			if !strings.HasPrefix(key, "1/") && !strings.HasPrefix(key, "2/") {
				t.Errorf("the key %q lacks its prefix", key)
			}
			if record.pending && strings.Contains(string(record.body), strings.Repeat("l", 512)) {
				t.Errorf("the key %q is left with a row that the table never takes", key)
			}
		}
	})
}

func TestPlainNamesAreListedAsNotTried(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit in another process")
	}

	const variable = "GOFERRY_SIM_PLAIN_NAMES"
	if os.Getenv(variable) != "" {
		likeUUIDs := column{collate: ignoreCase, limit: 36}
		withPlainNames(schema{key: likeUUIDs, rowKey: likeUUIDs, id: likeUUIDs, findTakesAll: true}.kit(0)).Test(t)
		return
	}
	mustReport(t, t.Name(), "", variable+"=yes", `similar keys +needs Key.*case`, `similar and long IDs +needs Input`,
		`keys joined with IDs +needs the default Key`, `a Swap that is not atomic +needs Server.Dial`)
}

func TestSimilarKeysMeetInAnyPipeline(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the kit many times")
	}

	testRoster := func(key column) func(*testing.T) {
		spoiled := commit
		spoiled.Read = func(b *bucket, ctx context.Context, name string) (roster, error) {
			return readRoster(b, ctx, key.compared(name))
		}
		spoiled.Write = func(b *bucket, ctx context.Context, name string, read, next roster) (roster, error) {
			return writeRoster(b, ctx, key.stored(name), read, next)
		}

		kit := sim.ForFold(spoiled)
		kit.Open = func(*testing.T) *bucket { return newBucket() }
		kit.Failure = func() *backends.Error { return &backends.Error{Class: backends.ErrUnknown} }
		kit.Key = sim.AnyBytes
		kit.Input = func(_ string, n int) string { return sim.AnyText(n) }
		kit.Log = func(r roster) []string { return r.Names }
		kit.VirtualTime, kit.Histories = true, 1
		return kit.Test
	}

	t.Run("a collation", func(t *testing.T) {
		mustFailWith(t, testRoster(column{collate: ignoreCase}), "differ only in case.*before its first write.*collation")
	})
	t.Run("an index of the first bytes", func(t *testing.T) {
		mustFailWith(t, testRoster(column{collate: cutAt(255)}), "the end of a long name.*first bytes")
	})
	t.Run("a write under another key", func(t *testing.T) {
		mustFailWith(t, testRoster(column{alter: replacing("😁", "?")}), "differ only in emoji.*succeeded, and the log is")
	})
}
