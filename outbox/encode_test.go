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

// memo is an input and its own row. It is stored as a text of its size, and counts how often it is encoded.
type memo struct {
	id        string
	size      int
	encodings *int
}

func (m memo) MarshalJSON() ([]byte, error) {
	if m.encodings != nil {
		*m.encodings++
	}
	return []byte(`"` + strings.Repeat("x", m.size) + `"`), nil
}

func (m *memo) UnmarshalJSON([]byte) error { return nil }

func memos(config outbox.Config) outbox.Pipeline[int, memo, memo] {
	step := func(n int, m memo) (int, memo, error) { return n + 1, m, nil }
	return outbox.New(func(m memo) string { return m.id }, step, config)
}

func TestOversizedRowsAreEncodedFewTimes(t *testing.T) {
	t.Parallel()
	const maxBytes = 10_000

	for _, test := range []struct{ from, to, most int }{{100, 101, 2}, {0, 256, 9}} {
		for _, config := range []outbox.Config{{}, {WriteThrough: true}, {Window: 10}} {
			config.MaxBytes = maxBytes
			store := outbox.OnEngine[memo](&hintedEngine{through: noFault})
			lanes := ferry.PerKey(ferry.Config{}, func(memo) string { return "k" }, memos(config).Provide(store).Call)

			batch := make([]memo, 256)
			for i := range batch {
				batch[i].id = fmt.Sprint(i)
			}
			for i := test.from; i < test.to; i++ {
				batch[i].size, batch[i].encodings = maxBytes, new(int)
			}

			_, errs := lanes.SubmitAll(t.Context(), batch)
			assert.Must(t, lanes.Close(t.Context()))

			for i, m := range batch {
				if m.size == 0 {
					assert.NoError(t, errs[i])
					continue
				}
				assert.ErrorIs(t, errs[i], backends.ErrTooLarge)
				if *m.encodings > test.most {
					t.Fatalf("row %d was encoded %d times, want at most %d", i, *m.encodings, test.most)
				}
			}
		}
	}
}

func TestOnlyARowThatNeverFitsIsTheCulprit(t *testing.T) {
	t.Parallel()
	const fitting = 100
	write := memos(outbox.Config{MaxBytes: len(`[{"id":"b","row":""}]`) + fitting}).Provide(outbox.InMemory[memo]())

	for size, want := range map[int]int{fitting: -1, fitting + 1: 2} {
		_, err := write.Call(t.Context(), "k", []memo{{id: "a"}, {id: "a"}, {id: "b", size: size}})
		culprit, divisible := failure.Divide(err)
		assert.Equal(t, culprit, want)
		assert.Equal(t, divisible, true)
	}
	assert.Must(t, assert.Err(write.Call(t.Context(), "k", []memo{{id: "b", size: fitting}})))
	assert.ErrorIs(t, assert.Err(write.Call(t.Context(), "k", []memo{{id: "c", size: fitting + 1}})), backends.ErrTooLarge)
}

func TestAHugeRowIsNeverEncoded(t *testing.T) {
	t.Parallel()
	type letter struct {
		Memo memo
		Text string
		Raw  json.RawMessage
	}
	call := func(maxBytes int, batch ...letter) error {
		step := func(n int, l letter) (int, letter, error) { return n + 1, l, nil }
		write := outbox.New(func(l letter) string { return l.Memo.id }, step, outbox.Config{MaxBytes: maxBytes})
		return assert.Err(write.Provide(outbox.InMemory[letter]()).Call(t.Context(), "k", batch))
	}

	huge := letter{Memo: memo{id: "b", encodings: new(int)}, Text: strings.Repeat("x", 5<<20)}
	err := call(0, letter{Memo: memo{id: "a"}}, huge)
	culprit, _ := failure.Divide(err)
	assert.ErrorIs(t, err, backends.ErrTooLarge)
	assert.ErrorContains(t, err, "MaxBytes (262144)")
	assert.Equal(t, culprit, 1)
	assert.Equal(t, *huge.Memo.encodings, 0)

	assert.NoError(t, call(math.MaxInt, huge))
	assert.NoError(t, call(100, letter{Raw: json.RawMessage(strings.Repeat(" ", 1<<20) + "1")}))
}
