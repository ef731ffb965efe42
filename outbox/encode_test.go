package outbox_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// memo is an input and its own row.
type memo struct {
	ID        string         `json:"-"`
	Encodings *encodingCount `json:",omitempty"`
	Text      string
	Tags      []string        `json:",omitempty"`
	Raw       json.RawMessage `json:",omitempty"`
}

func (m memo) id() string { return m.ID }

// encodingCount counts how often it is encoded.
type encodingCount int

func (n *encodingCount) MarshalJSON() ([]byte, error) {
	*n++
	return []byte("0"), nil
}

func (*encodingCount) UnmarshalJSON([]byte) error { return nil }

// memos returns a pipeline whose state is the tags of the last memo.
func memos(config outbox.Config) outbox.Pipeline[[]string, memo, memo] {
	step := func(_ []string, m memo) ([]string, memo, error) { return m.Tags, m, nil }
	return outbox.New(memo.id, step, config)
}

func TestOversizedRowsAreEncodedFewTimes(t *testing.T) {
	t.Parallel()
	const maxBytes = 10_000

	for _, test := range []struct{ from, to, most int }{{100, 101, 2}, {0, 256, 9}} {
		for _, config := range []outbox.Config{{}, {Window: 10}} {
			config.MaxBytes = maxBytes
			store := outbox.OnEngine[memo](&hintedEngine{through: noFault})
			lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(memo) string { return "k" }, memos(config).Provide(store).Call)

			batch := make([]memo, 256)
			for i := range batch {
				batch[i].ID = fmt.Sprint(i)
			}
			for i := test.from; i < test.to; i++ {
				batch[i].Text, batch[i].Encodings = strings.Repeat("x", maxBytes), new(encodingCount)
			}

			_, errs := lanes.SubmitAll(t.Context(), batch)
			assert.Must(t, lanes.Close(t.Context()))

			for i, m := range batch {
				if m.Text == "" {
					assert.NoError(t, errs[i])
					continue
				}
				assert.ErrorIs(t, errs[i], backends.ErrTooLarge)
				if int(*m.Encodings) > test.most {
					t.Fatalf("row %d was encoded %d times, want at most %d", i, *m.Encodings, test.most)
				}
			}
		}
	}
}

func TestOnlyARowThatNeverFitsIsTheCulprit(t *testing.T) {
	t.Parallel()
	fitting := strings.Repeat("x", 100)
	write := memos(outbox.Config{MaxBytes: len(`[{"id":"b","row":{"Text":""}}]`) + len(fitting)}).Provide(outbox.InMemory[memo]())

	for text, want := range map[string]int{fitting: -1, fitting + "x": 2} {
		_, err := write.Call(t.Context(), "k", []memo{{ID: "a"}, {ID: "a"}, {ID: "b", Text: text}})
		culprit, divisible := failure.Divide(err)
		assert.Equal(t, culprit, want)
		assert.Equal(t, divisible, true)
	}
	assert.Must(t, assert.Err(write.Call(t.Context(), "k", []memo{{ID: "b", Text: fitting}})))
	assert.ErrorIs(t, assert.Err(write.Call(t.Context(), "k", []memo{{ID: "c", Text: fitting + "x"}})), backends.ErrTooLarge)
}

func TestAHugeRowIsNeverEncoded(t *testing.T) {
	t.Parallel()
	call := func(maxBytes int, batch ...memo) error {
		write := memos(outbox.Config{MaxBytes: maxBytes})
		return assert.Err(write.Provide(outbox.InMemory[memo]()).Call(t.Context(), "k", batch))
	}

	huge := memo{ID: "b", Text: strings.Repeat("x", 5<<20), Encodings: new(encodingCount)}
	err := call(0, memo{ID: "a"}, huge)
	culprit, _ := failure.Divide(err)
	assert.ErrorIs(t, err, backends.ErrTooLarge)
	assert.ErrorContains(t, err, "MaxBytes (262144)")
	assert.Equal(t, culprit, 1)
	assert.Equal(t, *huge.Encodings, 0)

	assert.NoError(t, call(math.MaxInt, huge))
	assert.NoError(t, call(100, memo{ID: "c", Raw: json.RawMessage(strings.Repeat(" ", 1<<20) + "1")}))
}

func TestARowMayLookLikeTheEndOfTheOutbox(t *testing.T) {
	t.Parallel()
	write, store := memos(outbox.Config{}), outbox.InMemory[memo]()
	lookalike := memo{ID: "a", Tags: []string{"true"}, Raw: json.RawMessage(`{"outbox":[],"version":9,"state":["false"]}`)}
	assert.Value(write.Provide(store).Call(t.Context(), "k", []memo{lookalike}))

	body, _, err := store.Get(t.Context(), "k")

	assert.Must(t, err)
	assert.Equal(t, string(body), `{"version":1,"state":["true"]}`)
}
