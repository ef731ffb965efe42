package relay

import (
	"context"
	"reflect"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

var (
	acceptedEvents = []envelope.Value{{Type: "accepted"}}
	rejectedEvents = []envelope.Value{{Type: "rejected"}}
)

// commands returns four routed commands. Only the second and the fourth have a reply to their outcome.
func commands() []Letter {
	letters := []Letter{
		{ID: "0", IfRejected: rejectedEvents},
		{ID: "1", IfAccepted: acceptedEvents, IfRejected: rejectedEvents},
		{ID: "2", IfAccepted: acceptedEvents, Rejected: true},
		{ID: "3", IfAccepted: acceptedEvents, IfRejected: rejectedEvents, Rejected: true},
	}
	for i := range letters {
		letters[i].From = "sender"
		letters[i].To = "receiver"
		letters[i].Metadata = `{"trace":"1"}`
	}
	return letters
}

func TestRepliesCarryTheEventsOfTheOutcomeInOrder(t *testing.T) {
	t.Parallel()
	var calls [][]Letter
	submit := Submit(func(_ context.Context, letters []Letter) (int, error) {
		calls = append(calls, letters)
		return len(letters), nil
	})

	done, err := submit.WithReplies(t.Context(), commands())
	assert.Must(t, err)
	assert.Equal(t, done, 4)

	reply := func(id, after string, events []envelope.Value) Letter {
		message := envelope.Message{To: "sender", Compensation: events, Metadata: `{"trace":"1"}`}
		return Letter{Message: message, ID: id + envelope.ReplySuffix, From: "receiver", After: after}
	}
	want := [][]Letter{commands(), {reply("1", "", acceptedEvents), reply("3", "1"+envelope.ReplySuffix, rejectedEvents)}}
	if !reflect.DeepEqual(calls, want) {
		t.Errorf("got %+v, want %+v", calls, want)
	}
}

func TestALetterIsDoneOnlyWithItsReply(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name     string
		applies  []int // how many letters each call applies
		wantDone int
	}{
		{"no reply is due", []int{1}, 1},
		{"a later command fails", []int{3, 1}, 3},
		{"the first reply fails", []int{4, 0}, 1},
		{"the second reply fails", []int{4, 1}, 3},
	}
	for _, test := range tests {
		calls := 0
		submit := Submit(func(_ context.Context, letters []Letter) (int, error) {
			applied := test.applies[calls]
			calls++
			if applied < len(letters) {
				return applied, errDown
			}
			return applied, nil
		})

		done, err := submit.WithReplies(t.Context(), commands())

		assert.ErrorIs(t, err, errDown)
		if done != test.wantDone || calls != len(test.applies) {
			t.Errorf("%s: got %d done in %d calls, want %d in %d", test.name, done, calls, test.wantDone, len(test.applies))
		}
	}
}

func TestEachLetterOfAQueueNamesItsPredecessor(t *testing.T) {
	t.Parallel()
	letter := func(id, to, queue, after string) Letter {
		return Letter{Message: envelope.Message{To: to}, ID: id, Queue: queue, After: after}
	}
	letters := []Letter{
		letter("0", "a", "", ""),
		letter("1", "a", "own", ""),
		letter("2", "unwanted", "", ""),
		letter("3", "a", "", ""),
		letter("4", "a", "own", ""),
		letter("5", "a", "", ""),
	}

	got := parcelsOf(letters, func(queue string, _ int64) bool { return queue != "unwanted" })

	want := []parcel{
		{letter("0", "a", "", ""), letter("3", "a", "", "0"), letter("5", "a", "", "3")},
		{letter("1", "a", "own", ""), letter("4", "a", "own", "1")},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestADeliveryErrorNamesTheDestination(t *testing.T) {
	t.Parallel()
	letter := Letter{Message: envelope.Message{To: "b"}, From: "a"}
	assert.Equal(t, letter.wrapError(errDown).Error(), `message to "b": down`)

	letter.Service = "bank"
	assert.Equal(t, letter.wrapError(errDown).Error(), `command from "a" to "b" of "bank": down`)
	assert.ErrorIs(t, letter.wrapError(errDown), errDown)
}
