package s3_test

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

// oddServer puts a server's peculiarity in front of a bucket.
type oddServer func(*fakebucket.Bucket) fakebucket.Func

func TestNoStoreIsCreatedOnAServerThatFailsATrial(t *testing.T) {
	tests := map[string]struct {
		server   oddServer
		isUnsafe bool
		want     string
	}{
		"ETags of the size":     {withETagsOfTheSize, true, "keeps its ETag"},
		"two pools":             {withTwoPools, true, "several server pools"},
		"ETags without quotes":  {comparingBareETags, false, "refuses its own ETag"},
		"chunks with a framing": {storingFrames, false, "AWS_REQUEST_CHECKSUM_CALCULATION"},
	}
	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			bucket := newFake()
			server := test.server(bucket)

			for range 2 {
				err := tryOpen(t, server, s3.Config{})
				assert.ErrorContains(t, err, test.want)
				if test.isUnsafe {
					assert.ErrorIs(t, err, s3.ErrUnsafe)
				}
				assert.Equal(t, len(bucket.Objects()), 0)
			}
		})
	}
}

func withETagsOfTheSize(bucket *fakebucket.Bucket) fakebucket.Func {
	return func(r *http.Request) (*http.Response, error) {
		stored := func() []byte { return bucket.Objects()[fakebucket.NameOf(r)] }
		shown := func() string { return fmt.Sprintf(`"%d"`, len(stored())) }

		if r.Header.Get("If-Match") == shown() {
			r.Header.Set("If-Match", fmt.Sprintf(`"%x"`, md5.Sum(stored())))
		}

		reply := assert.Value(bucket.Do(r))
		if reply.Header.Get("ETag") != "" {
			reply.Header.Set("ETag", shown())
		}
		return reply, nil
	}
}

// withTwoPools checks that an object is absent only before the upload, so writes that overlap all succeed.
func withTwoPools(bucket *fakebucket.Bucket) fakebucket.Func {
	return func(r *http.Request) (*http.Response, error) {
		if _, exists := bucket.Objects()[fakebucket.NameOf(r)]; !exists {
			r.Header.Del("If-None-Match")
		}
		return bucket.Do(r)
	}
}

// comparingBareETags hands out ETags in quotes, but takes the quotes of If-Match for a part of the ETag, as Ceph has done.
func comparingBareETags(bucket *fakebucket.Bucket) fakebucket.Func {
	return func(r *http.Request) (*http.Response, error) {
		if etag := r.Header.Get("If-Match"); etag != "" {
			r.Header.Set("If-Match", `"`+etag+`"`)
		}
		return bucket.Do(r)
	}
}

func storingFrames(bucket *fakebucket.Bucket) fakebucket.Func {
	return func(r *http.Request) (*http.Response, error) {
		if r.Body != nil {
			content := assert.Value(io.ReadAll(r.Body))
			r.Body = io.NopCloser(bytes.NewReader(fmt.Appendf(nil, "%x\r\n%s\r\n0\r\n\r\n", len(content), content)))
		}
		return bucket.Do(r)
	}
}

func TestAStoreIsCreatedOnEverySoundServer(t *testing.T) {
	servers := map[string]oddServer{
		"plain":                 withFaults(fakebucket.Faults{}),
		"one write a second":    withFaults(fakebucket.Faults{OncePerSecond: true}),
		"five writes a second":  withFaults(fakebucket.Faults{PutsPerSecond: 5}),
		"lost replies":          withFaults(fakebucket.Faults{LostReplies: 0.5}),
		"a proxy that resends":  resendingWrites,
		"a proxy that cuts":     cuttingFirstReads,
		"a server that repeats": repeatingItsAnswers,
		"an empty first page":   withEmptyFirstPage,
	}
	for name, server := range servers {
		assert.RunInBubble(t, name, func(t *testing.T) {
			bucket := newFake()
			assert.Must(t, tryOpen(t, server(bucket), s3.Config{}))
			assert.EqualSlices(t, slices.Collect(maps.Keys(bucket.Objects())), []string{"goferry/format"})
		})
	}
}

func withFaults(faults fakebucket.Faults) oddServer {
	return func(bucket *fakebucket.Bucket) fakebucket.Func {
		bucket.SetFaults(faults)
		return bucket.Do
	}
}

func resendingWrites(bucket *fakebucket.Bucket) fakebucket.Func {
	return func(r *http.Request) (*http.Response, error) {
		again := copies(r)
		if r.Method == http.MethodPut {
			assert.Value(bucket.Do(again(r.Context())))
		}
		return bucket.Do(again(r.Context()))
	}
}

func cuttingFirstReads(bucket *fakebucket.Bucket) fakebucket.Func {
	read := newSeen()
	return func(r *http.Request) (*http.Response, error) {
		reply := assert.Value(bucket.Do(r))
		if readsObject(r) && reply.StatusCode == http.StatusOK && read.first(r.URL.Path) {
			rewrite(reply, func(body []byte) []byte { return body[:2] })
		}
		return reply, nil
	}
}

// repeatingItsAnswers takes a write with the content that a trial's object has for a resend, and acknowledges it again.
func repeatingItsAnswers(bucket *fakebucket.Bucket) fakebucket.Func {
	return func(r *http.Request) (*http.Response, error) {
		again := copies(r)
		content := assert.Value(io.ReadAll(again(r.Context()).Body))
		reply := assert.Value(bucket.Do(again(r.Context())))

		isTrial := r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/probe")
		if isTrial && bytes.Equal(bucket.Objects()[fakebucket.NameOf(r)], content) {
			reply.StatusCode = http.StatusOK
			reply.Header.Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum(content)))
			rewrite(reply, func([]byte) []byte { return nil })
		}
		return reply, nil
	}
}

// withEmptyFirstPage is a versioned bucket whose prefix has been emptied.
func withEmptyFirstPage(bucket *fakebucket.Bucket) fakebucket.Func {
	const page = "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>a</NextContinuationToken></ListBucketResult>"

	return func(r *http.Request) (*http.Response, error) {
		reply := assert.Value(bucket.Do(r))
		if isListing(r) && !r.URL.Query().Has("continuation-token") {
			rewrite(reply, func([]byte) []byte { return []byte(page) })
		}
		return reply, nil
	}
}

func TestAnEmptyFirstPageHidesNoLossOfTheFormatObject(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	fill(t, kindOn(bucket.Do, realSize), "id", 1, 1)

	assert.ErrorContains(t, tryOpen(t, withEmptyFirstPage(bucket), s3.Config{}), `"goferry/format" is gone`)
}

func TestARoleThatMayNotDeleteCreatesAStore(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()

	assert.NoError(t, tryOpen(t, func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodDelete {
			return denied()
		}
		return bucket.Do(r)
	}, s3.Config{}))
	assert.NoError(t, tryOpen(t, bucket.Do, s3.Config{Existing: true}))
}

func TestOneUnsafeRaceSuffices(t *testing.T) {
	for unsafe := range s3.CreationRaces {
		assert.RunInBubble(t, fmt.Sprint(unsafe), func(t *testing.T) {
			bucket := newFake()

			var mu sync.Mutex
			var names []string // The first is that of the trial of ETags.

			err := tryOpen(t, func(r *http.Request) (*http.Response, error) {
				mu.Lock()
				if r.Method == http.MethodPut && !slices.Contains(names, r.URL.Path) {
					names = append(names, r.URL.Path)
				}
				race := slices.Index(names, r.URL.Path) - 1
				mu.Unlock()

				if race == unsafe {
					return withTwoPools(bucket)(r)
				}
				return bucket.Do(r)
			}, s3.Config{})
			assert.ErrorIs(t, err, s3.ErrUnsafe)
		})
	}
}
