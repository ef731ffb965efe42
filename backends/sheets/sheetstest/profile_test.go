package sheetstest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/api/googleapi"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// code is the HTTP code of a call: 200, or what its error says.
func code(err error) int {
	if err == nil {
		return 200
	}
	if e, ok := errors.AsType[*googleapi.Error](err); ok {
		return e.Code
	}
	return 0
}

// TestProfiles has one case for each difference between the profiles.
func TestProfiles(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name  string
		story func(t *testing.T, r *rig) string
		want  [2]string // P1, P2.
	}{
		{"length of a text outside the basic plane", func(t *testing.T, r *rig) string {
			_, err := r.batch(t.Context(), put(0, 0, 0, strings.Repeat("😀", 30_000)))
			return fmt.Sprint(code(err))
		}, [2]string{"400", "200"}},
		{"NUL", func(t *testing.T, r *rig) string {
			_, err := r.batch(t.Context(), put(0, 0, 0, "a\x00b"))
			return fmt.Sprint(code(err), len(r.Rows(r.id, "Sheet1")))
		}, [2]string{"200 1", "500 0"}},
		{"empty text", func(t *testing.T, r *rig) string {
			r.mustBatch(t, put(0, 0, 0, ""))
			return fmt.Sprintf("%q", r.Rows(r.id, "Sheet1"))
		}, [2]string{`[]`, `[[""]]`}},
		{"bad request", func(t *testing.T, r *rig) string {
			_, err := r.batch(t.Context(), put(9, 0, 0, "x"))
			return fmt.Sprint(code(err))
		}, [2]string{"400", "500"}},
		{"throttled write", func(t *testing.T, r *rig) string {
			r.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Kind: sheetstest.TooManyRequests})
			_, err := r.batch(t.Context(), put(0, 0, 0, "x"))
			return fmt.Sprint(code(err), r.Rows(r.id, "Sheet1"))
		}, [2]string{"429 []", "429 [[x]]"}},
		{"duplicate id", func(t *testing.T, r *rig) string {
			r.mustBatch(t, mark(0, 5, "a"))
			_, err := r.batch(t.Context(), mark(0, 5, "b"), put(0, 0, 0, "x"))
			return fmt.Sprint(code(err), len(r.Metadata(r.id)), r.Rows(r.id, "Sheet1"))
		}, [2]string{"400 1 []", "400 1 []"}},
		{"text of a duplicate id", func(t *testing.T, r *rig) string {
			r.mustBatch(t, mark(0, 5, "a"))
			_, err := r.batch(t.Context(), mark(0, 5, "b"))
			return fmt.Sprint(err != nil && strings.Contains(err.Error(), "already exists"))
		}, [2]string{"true", "false"}},
		{"read after write", func(t *testing.T, r *rig) string {
			time.Sleep(time.Minute)
			for i := range 4 {
				r.mustBatch(t, put(0, 0, 0, i))
			}
			return read(t, r, "Sheet1!A1")
		}, [2]string{"[[3]]", "[[1]]"}},
		{"read a while after write", func(t *testing.T, r *rig) string {
			r.mustBatch(t, put(0, 0, 0, "x"))
			time.Sleep(3 * time.Second)
			return read(t, r, "Sheet1!A1")
		}, [2]string{"[[x]]", "[[x]]"}},
		{"read beyond the grid", func(t *testing.T, r *rig) string {
			_, err := r.client.Spreadsheets.Values.Get(r.id, "A1001").Do()
			return fmt.Sprint(code(err))
		}, [2]string{"400", "200"}},
		{"reads that are wrong", func(t *testing.T, r *rig) string {
			_, err := r.client.Spreadsheets.Values.Get(r.id, "Nowhere!A1").Do()
			return fmt.Sprint(code(err))
		}, [2]string{"400", "400"}},
	}
	for _, test := range tests {
		for i, profile := range []sheetstest.Profile{sheetstest.P1, sheetstest.P2} {
			t.Run(test.name+"/"+profile.String(), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					r := newRig(t, sheetstest.Options{Profile: profile})
					assert.Equal(t, test.story(t, r), test.want[i])
				})
			})
		}
	}
}

func read(t fatal, r *rig, text string) string {
	t.Helper()
	v, err := r.client.Spreadsheets.Values.Get(r.id, text).ValueRenderOption("UNFORMATTED_VALUE").Do()
	if err != nil {
		t.Fatalf("read: %v", err)
	}
	return fmt.Sprint(v.Values)
}

func TestUnknownProfile(t *testing.T) {
	t.Parallel()
	assert.Panics(t, "Options.Profile", func() { sheetstest.New(sheetstest.Options{Profile: 7}) })
}
