package format

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

var anyBytes = rapid.SliceOfN(rapid.Byte(), 0, 300)

func TestAHeadIsReadAsItWasWritten(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := Head{Key: string(anyBytes.Draw(t, "key")), Body: anyBytes.Draw(t, "body")}
		h.Fence = backends.Fence(rapid.SampledFrom([]uint64{0, 1, 1<<63 - 1}).Draw(t, "fence"))
		for range rapid.IntRange(0, 3).Draw(t, "rows") {
			h.Tail = append(h.Tail, Row{rapid.Int64Min(1).Draw(t, "seq"), string(anyBytes.Draw(t, "id")), anyBytes.Draw(t, "row")})
		}

		text := h.Encode()
		assert.Equal(t, SizeShowsRecord(int64(len(text))), h.Fence != 0)

		got, err := DecodeHead(text)
		assert.Must(t, err)
		assert.Equal(t, got.Key, h.Key)
		assert.Equal(t, got.Fence, h.Fence)
		assert.EqualSlices(t, got.Body, h.Body)
		assert.Equal(t, slices.EqualFunc(got.Tail, h.Tail, func(a, b Row) bool {
			return a.Seq == b.Seq && a.ID == b.ID && bytes.Equal(a.Body, b.Body)
		}), true)

		_, err = DecodeHead(text[:rapid.IntRange(0, len(text)-1).Draw(t, "cut")])
		assert.Equal(t, errors.Is(err, errMalformed) || errors.Is(err, errChecksum), true)
	})
}

func TestWhatALaterReleaseAddsIsRefused(t *testing.T) {
	t.Parallel()
	head := func(header any, fields int) []byte {
		return endFrame(append(beginFrame("head", header, 0), make([]byte, fields)...))
	}

	assert.NoError(t, assert.Err(DecodeHead(head(Header{}, 6))))
	for _, later := range [][]byte{head(map[string]int{"new": 1}, 6), head(Header{}, 7), []byte("goferry 10 head\n")} {
		assert.ErrorIs(t, assert.Err(DecodeHead(later)), backends.ErrUndecodable)
	}
}

func TestGoneAgreesWithASet(t *testing.T) {
	t.Parallel()
	spans := rapid.Custom(func(t *rapid.T) Span {
		return Span{rapid.Int64Range(1, 30).Draw(t, "first"), rapid.Int64Range(0, 30).Draw(t, "last")}
	})

	rapid.Check(t, func(t *rapid.T) {
		var gone Gone
		model := map[int64]bool{}
		for _, s := range rapid.SliceOfN(spans, 0, 5).Draw(t, "removed") {
			s[1] = min(s[1], s[0]+4)
			gone = gone.With(s)
			for seq := s[0]; seq <= s[1]; seq++ {
				model[seq] = true
			}
		}

		asked, left := spans.Draw(t, "asked"), int64(0)
		for seq := asked[0]; seq <= asked[1]; seq++ {
			assert.Equal(t, gone.Has(seq), model[seq])
			if !model[seq] {
				left++
			}
		}
		assert.Equal(t, gone.Left(asked), left)
		assert.Equal(t, gone.Within(asked).Left(asked), left)
		assert.Equal(t, gone.Covers(Gone{asked}), left == 0)
	})
}

func TestNames(t *testing.T) {
	t.Parallel()

	tests := map[string]string{
		"Ann-1_b": "Ann-1_b",
		"a/é.!":   "a!2f!c3!a9!2e!21",
		"":        "!!e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
	}
	for key, want := range tests {
		assert.Equal(t, NameOf(key), want)
	}

	rapid.Check(t, func(t *rapid.T) {
		key := string(anyBytes.Draw(t, "key"))
		got, isPlain := KeyOf(NameOf(key))

		assert.Equal(t, isPlain, !IsHashed(NameOf(key)))
		assert.Equal(t, !isPlain || got == key, true)
	})
}
