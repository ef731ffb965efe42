package servicetest

import (
	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

func init() { cases["reply to a reused key"] = replyToAReusedKey }

// replyToAReusedKey holds back timers until their senders have been trimmed, or deleted and used again
// (law RepliesReachTheirSender).
func replyToAReusedKey(s scene) {
	ctx, held := s.Context(), make(chan struct{})
	open(s, goferry.Define("stock", func(int, int) ([]int, error) { <-held; return nil, nil }, func(int, int) int { return 0 }))
	sender := open(s, orders())
	func() {
		defer close(held)
		for _, key := range []string{"trimmed", "reused"} {
			_, err := sender.SubmitRequest(ctx, goferry.Request[int]{Key: key, ID: "order", Command: 1, Metadata: map[string]string{"delay": "0s"}})
			assert.Must(s, err)
		}
		s.await("the deletion", func() bool { return sender.Delete(ctx, "reused") == nil })
		for _, key := range []string{"trimmed", "reused"} {
			_, err := sender.Submit(ctx, key, "more", 2)
			assert.Must(s, err)
		}
		s.await("the trim", func() bool { first, _ := sender.Trim(ctx, "trimmed", 1); return first == 1 })
	}()
	for key, want := range map[string]int{"trimmed": 203, "reused": 2} {
		s.await("the reply", func() bool {
			last, err := sender.HistoryBefore(ctx, key, goferry.End, 1)
			return err == nil && last[0].From != ""
		})
		sum, _, _ := sender.State(ctx, key)
		assert.DeepEqual(s, sum, want)
	}
}
