package ferry_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// tenantOf is a batch function that returns the tag of its context for each input.
func tenantOf(ctx context.Context, inputs []int) ([]any, error) {
	return slices.Repeat([]any{ctx.Value(tag{})}, len(inputs)), nil
}

// submitTogether submits each caller's index, in order and at one instant, and returns the outputs. They must all succeed.
func submitTogether[O any](t *testing.T, f *ferry.Ferry[struct{}, int, O], callers ...context.Context) []O {
	t.Helper()
	outs := make([]O, len(callers))

	var all sync.WaitGroup
	for i, ctx := range callers {
		all.Go(func() {
			var err error
			outs[i], err = f.Submit(ctx, i)
			assert.NoError(t, err)
		})
		synctest.Wait()
	}
	all.Wait()
	return outs
}

// inOneBatch runs call as the function of a keyless ferry, for one batch with these callers.
func inOneBatch(t *testing.T, call func(context.Context), callers ...context.Context) {
	t.Helper()
	f := ferry.Keyless(ferry.Config{Linger: ms}, func(ctx context.Context, inputs []int) ([]int, error) {
		assert.Equal(t, len(inputs), len(callers))
		call(ctx)
		return inputs, nil
	})

	submitTogether(t, f, callers...)
	assert.Must(t, f.Close(t.Context()))
}

// The tenant is in the key, and each request has its own pointer to it.
func TestPerKeyKeepsTheFirstCallersValues(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		noKey := func(int) struct{} { return struct{}{} }
		f := ferry.PerKey(ferry.Config{Linger: ms}, noKey, func(ctx context.Context, _ struct{}, inputs []int) ([]any, error) {
			return tenantOf(ctx, inputs)
		})
		first, second := new("acme"), new("acme")

		outs := submitTogether(t, f, context.WithValue(t.Context(), tag{}, first), context.WithValue(t.Context(), tag{}, second))

		assert.EqualSlices(t, outs, []any{first, first})
		assert.Must(t, f.Close(t.Context()))
	})
}

// With the defaults, the first 64 callers get a slot each, and the others share full batches.
func TestSharedValues_NoCallerGetsTheRowOfAnotherTenant(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := ferry.Lookup(ferry.Config{}, func(ctx context.Context, ids []int) (map[int]any, error) {
			time.Sleep(10 * ms)
			rows := map[int]any{}
			for _, id := range ids {
				rows[id] = ctx.Value(tag{})
			}
			return rows, nil
		})

		// Only the last caller of the first full batch has another tenant. The second full batch has just one.
		const slots, size = 64, 256
		var callers []context.Context
		var want []any
		for i := range slots + 2*size {
			tenant := "acme"
			if i%2 == 1 && i < slots || i >= slots+size-1 {
				tenant = "zenith"
			}
			callers = append(callers, tagged(tenant))
			want = append(want, tenant)
		}
		clear(want[slots : slots+size])

		for i, found := range submitTogether(t, f, callers...) {
			assert.Equal(t, found.Value, want[i])
		}
		assert.Must(t, f.Close(t.Context()))
	})
}

// tokenOf returns closures that have the same code. If it were inlined, each caller would get its own.
//
//go:noinline
func tokenOf(name string) func() string { return func() string { return name } }

func TestSharedValues_WhichValuesAreTheSame(t *testing.T) {
	t.Parallel()
	type user struct {
		name    string
		roles   []string
		headers map[string]string
		extra   any
		limits  [2]float64
		Token   func() string
		refresh func() string
	}
	token, roles, headers, pointer := tokenOf("acme"), []string{"read", "write"}, map[string]string{"lang": "de"}, new(int)
	full := user{"ann", roles, headers, roles, [2]float64{1, math.NaN()}, token, nil}
	var inherited any = user{refresh: token}

	tests := map[string]struct {
		a, b any
		same bool
	}{
		"equal strings":            {"acme", strings.Clone("acme"), true},
		"one pointer":              {pointer, pointer, true},
		"one map":                  {headers, headers, true},
		"one slice":                {roles, roles, true},
		"one function":             {token, token, true},
		"one context":              {t.Context(), t.Context(), true},
		"NaN":                      {math.NaN(), math.NaN(), true},
		"a struct with all those":  {full, full, true},
		"an inherited struct":      {inherited, inherited, true},
		"other strings":            {"acme", "zenith", false},
		"other types":              {1, int64(1), false},
		"NaN and a number":         {math.NaN(), 1.0, false},
		"pointers to equal values": {pointer, new(int), false},
		"equal maps":               {headers, map[string]string{"lang": "de"}, false},
		"equal slices":             {roles, slices.Clone(roles), false},
		"a part of a slice":        {roles, roles[:1], false},
		"closures of one literal":  {token, tokenOf("zenith"), false},
		"those in a field":         {user{Token: token}, user{Token: tokenOf("zenith")}, false},
		"in an unexported field":   {inherited, user{refresh: tokenOf("zenith")}, false},
		"another element":          {user{limits: [2]float64{1, 2}}, user{limits: [2]float64{1, 3}}, false},
		"another interface":        {user{extra: roles}, user{}, false},
		"the first lacks it":       {nil, "acme", false},
		"the last lacks it":        {"acme", nil, false},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			with := func(value any) context.Context { return context.WithValue(t.Context(), tag{}, value) }

			inOneBatch(t, func(ctx context.Context) {
				for range 2 { // The second answer is a remembered one.
					got := ctx.Value(tag{})
					assert.Equal(t, got != nil, tt.same)
					if tt.same {
						assert.Equal(t, fmt.Sprintf("%T", got), fmt.Sprintf("%T", tt.a))
					}
				}
			}, with(tt.a), with(tt.a), with(tt.b))
		})
	}
}

// uncomparableContext makes == panic.
type uncomparableContext struct {
	context.Context
	_ []int
}

func TestSharedValues_ContextsAndKeysNeedNotBeComparable(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		inOneBatch(t, func(ctx context.Context) {
			assert.Equal(t, ctx.Value(tag{}), "acme")
			assert.Equal(t, ctx.Value([]int{1}), nil)
			assert.Equal(t, ctx.Value(nil), nil)
		}, uncomparableContext{Context: tagged("acme")}, uncomparableContext{Context: tagged("acme")})
	})
}

// The resolvers of one request share its values and its cancellation, but only the values reach the call.
func TestSharedValues_TheCallersCancellationIsNoValue(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		request, cancel := context.WithCancelCause(tagged("acme"))
		f := ferry.Keyless(ferry.Config{Linger: ms}, func(ctx context.Context, inputs []int) ([]int, error) {
			cancel(errBoom)
			synctest.Wait()

			assert.NoError(t, context.Cause(ctx))
			derived, stop := context.WithCancel(ctx)
			defer stop()
			assert.NoError(t, derived.Err())
			assert.Equal(t, derived.Value(tag{}), "acme")
			return inputs, nil
		})

		for i := range 2 {
			go f.Submit(context.WithValue(request, parcelKey{}, i), i)
		}
		time.Sleep(time.Second)

		assert.ErrorIs(t, context.Cause(request), errBoom)
		assert.Must(t, f.Close(t.Context()))
	})
}

func TestSharedValues_ACallerCountsWhileItsInputIsInTheBatch(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		leavesAfter time.Duration
		want        any
	}{
		"it leaves the queue": {time.Second / 2, "acme"},
		"it leaves the call":  {3 * time.Second / 2, nil},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			var kept context.Context
			f := ferry.Keyless(ferry.Config{Linger: time.Second}, func(ctx context.Context, inputs []int) ([]any, error) {
				time.Sleep(time.Second)
				kept = ctx
				return tenantOf(ctx, inputs)
			})
			leaving, cancel := context.WithTimeout(tagged("zenith"), tt.leavesAfter)
			defer cancel()

			go f.Submit(leaving, -1)
			outs := submitTogether(t, f, tagged("acme"), tagged("acme"))

			assert.EqualSlices(t, outs, []any{tt.want, tt.want})
			assert.Equal(t, kept.Value(tag{}), tt.want)
			assert.Must(t, f.Close(t.Context()))
		})
	}
}

func TestSharedValues_EachPartOfASplitBatchHasItsOwn(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := ferry.Keyless(ferry.Config{Linger: ms}, func(ctx context.Context, inputs []int) ([]any, error) {
			if ctx.Value(tag{}) == nil {
				return nil, &divisible{culprit: -1}
			}
			return tenantOf(ctx, inputs)
		})

		outs := submitTogether(t, f, tagged("acme"), tagged("acme"), tagged("zenith"), tagged("acme"))

		assert.EqualSlices(t, outs, []any{"acme", "acme", "zenith", "acme"})
		assert.Must(t, f.Close(t.Context()))
	})
}

func TestSharedValues_ConfigValuesReplacesThem(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		first := func(callers []context.Context) context.Context { return callers[0] }
		f := ferry.Keyless(ferry.Config{Linger: ms, Values: first}, tenantOf)

		assert.EqualSlices(t, submitTogether(t, f, tagged("acme"), tagged("zenith")), []any{"acme", "acme"})
		assert.Must(t, f.Close(t.Context()))
	})
}

func TestSharedValues_OnRetrySeesOnlyBatchesOfItsOwnCallers(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		retries := 0
		observed := func() context.Context {
			return schedule.OnRetry(t.Context(), func(error, time.Duration) { retries++ })
		}
		retryOnce := func(ctx context.Context) {
			_, err := schedule.Retry(ctx, schedule.Recurs(1), func(context.Context) (int, error) { return 0, errBoom })
			assert.ErrorIs(t, err, errBoom)
		}
		request := observed()

		inOneBatch(t, retryOnce, request, context.WithoutCancel(request))
		assert.Equal(t, retries, 1)

		inOneBatch(t, retryOnce, request, observed())
		assert.Equal(t, retries, 1)
	})
}

func TestSharedValues_ReentryThroughAMixedBatchIsRefused(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var outer *ferry.Ferry[struct{}, int, int]
		inner := ferry.Keyless(ferry.Config{Linger: ms}, func(ctx context.Context, inputs []int) ([]int, error) {
			assert.Equal(t, len(inputs), 2)
			return inputs, assert.Err(outer.Submit(ctx, 1))
		})
		outer = ferry.Keyless(ferry.Config{}, func(inside context.Context, inputs []int) ([]int, error) {
			return inputs, assert.Err(inner.Submit(inside, 1))
		})
		go inner.Submit(t.Context(), 2)
		synctest.Wait()

		_, err := outer.Submit(t.Context(), 1)

		assert.ErrorIs(t, err, ferry.ErrReentrant)
		assert.Must(t, errors.Join(outer.Close(t.Context()), inner.Close(t.Context())))
	})
}

func TestSharedValues_EachCallerIsAskedOnceForAKey(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var asked atomic.Int64
		var callers []context.Context
		for range 256 {
			callers = append(callers, countingContext{tagged("acme"), &asked})
		}

		inOneBatch(t, func(ctx context.Context) {
			asked.Store(0)
			for range 10 {
				assert.Equal(t, ctx.Value(tag{}), "acme")
				assert.Equal(t, ctx.Value(parcelKey{}), nil)
			}
			assert.Equal(t, asked.Load(), 2*256)
		}, callers...)
	})
}

// foreignKey is a context key whose type belongs to no package of goferry.
type foreignKey = struct{ name string }

// withDefaultLog makes handler that of the default logger. The test must not be parallel.
func withDefaultLog(t *testing.T, handler slog.Handler) {
	before := slog.Default()
	t.Cleanup(func() { slog.SetDefault(before) })
	slog.SetDefault(slog.New(handler))
}

// It is not parallel, because it replaces the default logger.
func TestSharedValues_AMixedValueIsLoggedOnce(t *testing.T) {
	type recordingSpan struct{ id int }
	tenant, span, user, unread := foreignKey{"tenant"}, foreignKey{"span"}, foreignKey{"user"}, foreignKey{"unread"}
	var log logged
	withDefaultLog(t, log.logger().Handler())

	synctest.Test(t, func(t *testing.T) {
		f := ferry.Keyless(ferry.Config{Linger: ms}, func(ctx context.Context, inputs []int) ([]int, error) {
			for _, key := range []any{span, tag{}, tenant, user} {
				ctx.Value(key)
			}
			return inputs, context.Cause(ctx)
		})
		caller := func(id int, name string) context.Context {
			ctx, cancel := context.WithCancel(tagged(fmt.Sprint(id)))
			t.Cleanup(cancel)
			ctx = context.WithValue(ctx, span, &recordingSpan{id})
			ctx = context.WithValue(ctx, unread, id)
			return context.WithValue(ctx, tenant, name)
		}
		const line = `msg="ferry: a call of Keyless or Lookup got nil for a context value in which its callers differ; ` +
			`if the call needs that value, put it into the input, and otherwise set Config.Values" ` +
			`key_type="struct { name string }" value_type=`

		submitTogether(t, f, caller(1, "acme"), caller(2, "acme"))
		log.want(t)

		for range 3 {
			submitTogether(t, f, caller(1, "acme"), caller(2, "zenith"))
		}
		log.want(t, line+"string")

		submitTogether(t, f, caller(1, "acme"), context.WithValue(caller(2, "acme"), user, new(int)))
		log.want(t, line+"*int")
		assert.Must(t, f.Close(t.Context()))
	})
}

// requestHandler is a log handler that reads the request's ID while it holds its lock.
type requestHandler struct {
	slog.Handler
	mu *sync.Mutex
}

func (h requestHandler) Handle(ctx context.Context, record slog.Record) error {
	if !h.mu.TryLock() {
		return errors.New("a real handler would deadlock")
	}
	defer h.mu.Unlock()

	record.Add("request", ctx.Value(foreignKey{"request"}))
	return h.Handler.Handle(ctx, record)
}

// It is not parallel, because it replaces the default logger.
func TestSharedValues_ALogHandlerMayAskForAMixedValue(t *testing.T) {
	var log logged
	withDefaultLog(t, requestHandler{log.logger().Handler(), new(sync.Mutex)})

	synctest.Test(t, func(t *testing.T) {
		request := func(id int) context.Context { return context.WithValue(t.Context(), foreignKey{"request"}, id) }

		inOneBatch(t, func(ctx context.Context) { slog.WarnContext(ctx, "slow query") }, request(1), request(2))

		assert.Contains(t, log.String(), `msg="slow query" request=<nil>`, "value_type=int")
	})
}
