//go:build !race && amd64

package apitest_test

import (
	"context"
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"unsafe"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/service/memengine"
)

// stackUse describes the stack of a goroutine, in bytes. Both fields are exact to about one frame of descend.
type stackUse struct{ size, free int }

// measureStack returns the use of the caller's stack, and enlarges that stack. Go does not report these figures. But
// the runtime moves a full stack to one of twice the size. So the first move comes after the free bytes are used up,
// and the second after as many bytes as the stack had at first.
func measureStack() stackUse {
	var anchor byte
	moves := descend(&anchor, uintptr(unsafe.Pointer(&anchor)), make([]int, 0, 2))
	return stackUse{size: moves[1] - moves[0], free: moves[0]}
}

// descend recurses until the stack has moved twice, and returns the distance from anchor at each move. The parameter
// address is where anchor was in the previous call.
//
//go:noinline
func descend(anchor *byte, address uintptr, moves []int) []int {
	var here byte
	current := uintptr(unsafe.Pointer(anchor))
	if current != address {
		moves = append(moves, int(current-uintptr(unsafe.Pointer(&here))))
	}

	if len(moves) == 2 {
		return moves
	}
	return descend(anchor, current, moves)
}

// beforeMove is an engine that calls do before it writes a checkpoint.
type beforeMove struct {
	memengine.Engine
	do func()
}

func (e beforeMove) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	e.do()
	return e.Engine.MoveMark(ctx, key, read, move)
}

// A sweeper gives each visit a stack of 16 KiB at once. If a delivery needs more, the runtime copies the deep stack,
// which costs a tenth of the client's CPU. Writing the checkpoint is the last step of a delivery, so the stack must
// still have that size then, with room for the store's own calls.
//
// The sizes are those of amd64. The test stops the garbage collector, which also moves stacks, so it is not parallel.
func TestADeliveryFitsItsFirstStack(t *testing.T) {
	const firstStack, roomForTheStore = 16 << 10, 1536
	if testing.CoverMode() != "" {
		t.Skip("coverage changes the sizes of frames")
	}

	runtime.GC()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))

	subscribed := bank()
	subscribed.Views = append(subscribed.Views, goferry.Subscription("mail", func(context.Context, goferry.Entry[Event]) error { return nil }))

	tests := map[string]struct {
		definition goferry.Definition[int, Command, Event]
		command    Command
	}{
		"subscription": {subscribed, Deposit{1}},
		"message":      {bank(), Transfer{"b", 0}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			got := stackAtCheckpoint(t, tt.definition, tt.command)
			t.Logf("%d bytes are free", got.free)
			if grown := got.size > firstStack*3/2; grown || got.free < roomForTheStore {
				t.Errorf("got %+v, want a size of %d with at least %d free", got, firstStack, roomForTheStore)
			}
		})
	}
}

// stackAtCheckpoint submits a command that causes one delivery, and measures the stack that writes its checkpoint.
func stackAtCheckpoint(t *testing.T, d goferry.Definition[int, Command, Event], command Command) stackUse {
	var uses []stackUse
	synctest.Test(t, func(t *testing.T) {
		db := newKinds()
		db["bank"] = beforeMove{memengine.New(), func() { uses = append(uses, measureStack()) }}

		submit(t, open(t, db, d), "a", 0, command, nil)
		synctest.Wait()
	})

	if len(uses) != 1 {
		t.Fatalf("got %d writes of a checkpoint, want 1", len(uses))
	}
	return uses[0]
}
