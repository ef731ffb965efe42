package s3_test

import (
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

func tryOpen(t *testing.T, transport fakebucket.Func, config s3.Config) error {
	return assert.Err(s3.Open(t.Context(), fakeClient(transport), plainBucket, config))
}

func TestOpenRefusesAServerThatIgnoresConditions(t *testing.T) {
	tests := map[string]struct {
		faults fakebucket.Faults
		want   error
	}{
		"If-Match":             {fakebucket.Faults{IgnoresIfMatch: true}, s3.ErrUnsafe},
		"If-None-Match":        {fakebucket.Faults{IgnoresIfNoneMatch: true}, s3.ErrUnsafe},
		"behind a limit":       {fakebucket.Faults{IgnoresIfMatch: true, OncePerSecond: true}, s3.ErrUnsafe},
		"only a limit":         {fakebucket.Faults{OncePerSecond: true}, nil},
		"only lost replies":    {fakebucket.Faults{LostReplies: 1}, nil},
		"only throttled":       {fakebucket.Faults{SlowDown: 0.5}, nil},
		"only that of DELETEs": {fakebucket.Faults{IgnoresIfMatchOfDelete: true}, nil},
	}
	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			bucket := newFake()
			bucket.SetFaults(test.faults)
			assert.ErrorIs(t, tryOpen(t, bucket.Do, s3.Config{}), test.want)
		})
	}
}

func TestOpenRefusesARuleThatExpiresItsObjects(t *testing.T) {
	t.Parallel()
	const (
		enabled = "<Status>Enabled</Status>"
		month   = "<Expiration><Days>30</Days></Expiration>"
		tag     = "<Tag><Key>a</Key><Value>b</Value></Tag>"
	)

	refused := map[string]bool{
		enabled + month + "<Filter/>":                                                          true,
		enabled + month + "<Filter><Prefix>gof</Prefix></Filter>":                              true,
		enabled + month + "<Filter><Prefix>goferry/kinds/a/</Prefix></Filter>":                 true,
		enabled + month + "<Filter><ObjectSizeGreaterThan>99</ObjectSizeGreaterThan></Filter>": true,
		enabled + month + "<Filter><And><Prefix>goferry/</Prefix></And></Filter>":              true,
		enabled + "<Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>":                 true,

		enabled + month + "<Prefix>logs/</Prefix>":                             false,
		enabled + month + "<Filter><Prefix>goferry-logs/</Prefix></Filter>":    false,
		enabled + month + "<Filter><And><Prefix>logs/</Prefix></And></Filter>": false,
		enabled + month + "<Filter>" + tag + "</Filter>":                       false,
		enabled + month + "<Filter><And>" + tag + "</And></Filter>":            false,
		"<Status>Disabled</Status>" + month:                                    false,

		enabled + "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>":          false,
		enabled + "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>": false,
	}
	for rule, want := range refused {
		bucket := newInstantFake()
		bucket.SetLifecycle("<Rule><ID>tidy</ID>" + rule + "</Rule>")

		err := tryOpen(t, bucket.Do, s3.Config{})
		if errors.Is(err, s3.ErrUnsafe) != want || (err != nil) != want {
			t.Errorf("%s: got %v, want a refusal: %t", rule, err, want)
		}
		if want {
			assert.ErrorContains(t, err, `"tidy"`)
			assert.Equal(t, len(bucket.Objects()), 0)
		}
	}
}

func TestOpenSeesTheRuleOfARealServer(t *testing.T) {
	t.Parallel()
	client := serverClient(serverAddress(t))

	rule := types.LifecycleRule{
		ID:         aws.String("tidy"),
		Status:     types.ExpirationStatusEnabled,
		Filter:     &types.LifecycleRuleFilter{Prefix: aws.String("temporary/")},
		Expiration: &types.LifecycleExpiration{Days: aws.Int32(30)},
	}
	assert.Value(client.PutBucketLifecycleConfiguration(t.Context(), &sdk.PutBucketLifecycleConfigurationInput{
		Bucket:                 aws.String(expiringBucket),
		LifecycleConfiguration: &types.BucketLifecycleConfiguration{Rules: []types.LifecycleRule{rule}},
	}))

	assert.ErrorIs(t, assert.Err(s3.Open(t.Context(), client, expiringBucket, s3.Config{Prefix: "temporary/ledger"})), s3.ErrUnsafe)
	assert.NoError(t, assert.Err(s3.Open(t.Context(), client, expiringBucket, s3.Config{})))
}

func TestOpenReadsTheExpirationOfAnObjectIfTheRulesAreHidden(t *testing.T) {
	t.Parallel()

	headers := map[string]error{
		`expiry-date="Fri, 23 Dec 2033 00:00:00 GMT", rule-id="tidy"`: s3.ErrUnsafe,
		"NotImplemented": nil,
	}
	for header, want := range headers {
		bucket := newInstantFake()
		err := tryOpen(t, func(r *http.Request) (*http.Response, error) {
			if r.URL.Query().Has("lifecycle") {
				return denied()
			}

			reply := assert.Value(bucket.Do(r))
			reply.Header.Set("X-Amz-Expiration", header)
			return reply, nil
		}, s3.Config{})

		assert.ErrorIs(t, err, want)
	}
}

func TestAKeyThatWillExpireIsRefused(t *testing.T) {
	t.Parallel()
	bucket, hasRule := newInstantFake(), true

	engine := kindOn(func(r *http.Request) (*http.Response, error) {
		reply := assert.Value(bucket.Do(r))
		if hasRule && reply.StatusCode == http.StatusOK {
			reply.Header.Set("X-Amz-Expiration", `expiry-date="Fri, 23 Dec 2033 00:00:00 GMT", rule-id="tidy"`)
		}
		return reply, nil
	}, realSize)

	commitTimes(t, engine, 1)
	assert.ErrorIs(t, assert.Err(engine.Read(t.Context(), "k")), s3.ErrUnsafe)

	hasRule = false
	assert.NoError(t, assert.Err(engine.Read(t.Context(), "k")))
}

// announcing says of every object that a rule will delete it.
func announcing(bucket *fakebucket.Bucket) fakebucket.Func {
	return func(r *http.Request) (*http.Response, error) {
		reply := assert.Value(bucket.Do(r))
		if reply.StatusCode == http.StatusOK && fakebucket.NameOf(r) != "" {
			reply.Header.Set("X-Amz-Expiration", `expiry-date="Fri, 23 Dec 2033 00:00:00 GMT", rule-id="older"`)
		}
		return reply, nil
	}
}

const (
	ruleForOlderVersions = "<Rule><ID>older</ID><Status>Enabled</Status>" +
		"<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration></Rule>"
	ruleForATag = "<Rule><ID>tagged</ID><Status>Enabled</Status><Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>" +
		"<Expiration><Days>30</Days></Expiration></Rule>"
)

// Ceph announces a rule for older versions as an expiry of the current one.
func TestTheRulesOutrankAnAnnouncedExpiry(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		bucket.SetLifecycle(ruleForOlderVersions)
		engine := open(t, fakeClient(announcing(bucket)), s3.Config{}).Kind("test")

		bucket.TakeCounts()
		for range 10 {
			assert.Value(engine.Commit(t.Context(), "k", fenceOf(t, engine, "k"), record("{}")))
		}
		assert.Equal(t, bucket.TakeCounts(), counts{Get: 11, Put: 10})

		// The user's client may tag what it writes, so the announcement can now be true.
		bucket.SetLifecycle(ruleForOlderVersions + ruleForATag)
		time.Sleep(time.Minute)
		assert.ErrorIs(t, assert.Err(engine.Read(t.Context(), "k")), s3.ErrUnsafe)
		assert.ErrorIs(t, tryOpen(t, announcing(bucket), s3.Config{}), s3.ErrUnsafe)
	})
}

func TestOpenTakesNoInterferenceForAFalseCondition(t *testing.T) {
	t.Parallel()
	bucket, seen := newInstantFake(), newSeen()
	bucket.SetFaults(fakebucket.Faults{IgnoresIfMatch: true})

	err := tryOpen(t, func(r *http.Request) (*http.Response, error) {
		if r.Header.Get("If-Match") != "" && seen.first("probe") {
			return fakebucket.Refusal(http.StatusConflict, "ConditionalRequestConflict"), nil
		}
		return bucket.Do(r)
	}, s3.Config{})

	assert.ErrorIs(t, err, s3.ErrUnsafe)
}

func TestOpenNoticesThatItsFormatObjectIsGone(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()
	assert.Must(t, tryOpen(t, bucket.Do, s3.Config{}))
	fill(t, kindOn(bucket.Do, realSize), "id", 1, 1)

	objects := bucket.Objects()
	delete(objects, "goferry/format")
	bucket.Restore(objects)

	for range 2 {
		err := tryOpen(t, bucket.Do, s3.Config{})
		assert.ErrorIs(t, err, s3.ErrUnsafe)
		assert.ErrorContains(t, err, `"goferry/format" is gone`)
	}

	objects["goferry/format"] = []byte("goferry 1\n")
	bucket.Restore(objects)
	assert.NoError(t, tryOpen(t, bucket.Do, s3.Config{}))
}

func TestProcessesCreateAStoreAtOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()

		var opening sync.WaitGroup
		for range 8 {
			opening.Go(func() { assert.NoError(t, tryOpen(t, bucket.Do, s3.Config{})) })
		}
		opening.Wait()

		// One has found no format object, and lists the store only after another has written a key.
		bucket.Restore(nil)
		late := before(bucket, isListing, func() {
			assert.Must(t, tryOpen(t, bucket.Do, s3.Config{}))
			fill(t, kindOn(bucket.Do, realSize), "id", 1, 1)
		})
		assert.NoError(t, tryOpen(t, late, s3.Config{}))
	})
}

func TestOpenRefusesAnotherFormat(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()

	bucket.Restore(map[string][]byte{"goferry/format": []byte("goferry 2\n")})
	assert.ErrorIs(t, tryOpen(t, bucket.Do, s3.Config{}), backends.ErrUndecodable)

	bucket.Restore(map[string][]byte{"goferry/format": []byte("private")})
	err := tryOpen(t, bucket.Do, s3.Config{})
	assert.ErrorContains(t, err, `"goferry/format": it is malformed`)
	assert.NotContains(t, err.Error(), "private")
	assert.Equal(t, bucket.TakeCounts().Put, 0)
}

func TestOpenNamesAMissingPermission(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()

	reader := func(r *http.Request) (*http.Response, error) {
		if r.Method != http.MethodGet {
			return denied()
		}
		return bucket.Do(r)
	}
	withoutListing := func(r *http.Request) (*http.Response, error) {
		reply := assert.Value(bucket.Do(r))
		if reply.StatusCode == http.StatusNotFound {
			return denied()
		}
		return reply, nil
	}

	assert.ErrorContains(t, tryOpen(t, bucket.Do, s3.Config{Existing: true}), `no store under the prefix "goferry/"`)
	assert.ErrorContains(t, tryOpen(t, reader, s3.Config{}), "s3:PutObject")
	assert.Equal(t, len(bucket.Objects()), 0)

	assert.Must(t, tryOpen(t, bucket.Do, s3.Config{}))
	assert.ErrorContains(t, tryOpen(t, reader, s3.Config{}), "s3:PutObject")
	assert.ErrorContains(t, tryOpen(t, withoutListing, s3.Config{}), "s3:ListBucket")
	assert.NoError(t, tryOpen(t, reader, s3.Config{Existing: true}))
}

func TestOpenNamesAMissingBucket(t *testing.T) {
	t.Parallel()
	missing := func(*http.Request) (*http.Response, error) {
		return fakebucket.Refusal(http.StatusNotFound, "NoSuchBucket"), nil
	}

	assert.ErrorContains(t, tryOpen(t, missing, s3.Config{}), "NoSuchBucket")
	assert.ErrorContains(t, assert.Err(kindOn(missing, realSize).Read(t.Context(), "k")), "NoSuchBucket")
}

func TestOpenChecksItsArguments(t *testing.T) {
	t.Parallel()
	bucket := newInstantFake()

	for _, prefix := range []string{"/", "/a", "a//b", "a/../b", ".", "\xff", strings.Repeat("x", 501)} {
		assert.ErrorContains(t, tryOpen(t, bucket.Do, s3.Config{Prefix: prefix}), "Config.Prefix")
	}
	assert.ErrorContains(t, tryOpen(t, bucket.Do, s3.Config{Timeout: -1}), "Config.Timeout")
	assert.ErrorContains(t, tryOpen(t, bucket.Do, s3.Config{CacheBytes: -1}), "Config.CacheBytes")
	assert.ErrorContains(t, assert.Err(s3.Open(t.Context(), nil, plainBucket, s3.Config{})), "client")
	for _, name := range []string{"", "s3://ledger", "ledger/folder"} {
		assert.ErrorContains(t, assert.Err(s3.Open(t.Context(), fakeClient(bucket.Do), name, s3.Config{})), "bucket's name")
	}
	assert.Equal(t, bucket.TakeCounts(), fakebucket.Counts{})

	assert.Must(t, tryOpen(t, bucket.Do, s3.Config{Prefix: "a/b"}))
	assert.NoError(t, tryOpen(t, bucket.Do, s3.Config{Prefix: "a/b/", Existing: true}))
}

func TestTheLongestNamesFit(t *testing.T) {
	t.Parallel()
	db := open(t, fakeClient(newInstantFake().Do), s3.Config{Prefix: strings.Repeat("p", 500)}).WithSegmentsOf(everyWrite)
	c := openCounter(t, db.Kind(strings.Repeat(".", 64)))

	for n, id := range []string{"a", "b"} {
		assert.Equal(t, assert.Value(c.try(strings.Repeat("k", 200), id)), n+1)
	}
}

func TestTheClientKeepsItsRetries(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		client := sdk.New(fakeClient(bucket.Do).Options(), func(options *sdk.Options) { options.RetryMaxAttempts = 4 })
		open(t, client, s3.Config{})

		bucket.SetFaults(fakebucket.Faults{SlowDown: 1})
		bucket.TakeCounts()
		_, err := client.GetObject(t.Context(), &sdk.GetObjectInput{Bucket: aws.String(plainBucket), Key: aws.String("own")})

		assert.ErrorContains(t, err, "SlowDown")
		assert.Equal(t, bucket.TakeCounts().Throttled, 4)
	})
}

// Over HTTP, the SDK sends a checksum in a header, or none.
func TestEitherChecksumModeWorks(t *testing.T) {
	t.Parallel()

	for _, mode := range []aws.RequestChecksumCalculation{aws.RequestChecksumCalculationWhenSupported, aws.RequestChecksumCalculationWhenRequired} {
		client := sdk.New(serverClient(serverAddress(t)).Options(), func(options *sdk.Options) {
			options.RequestChecksumCalculation = mode
			options.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenSupported
			options.Region = "auto"
		})

		c := openCounter(t, open(t, client, newPrefix()).WithSegmentsOf(everyWrite).Kind("test"))
		assert.EqualSlices(t, []int{c.number(t, "a"), c.number(t, "b"), c.number(t, "a")}, []int{1, 2, 1})
	}
}
