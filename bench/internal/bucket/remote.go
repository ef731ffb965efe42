package bucket

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

// Name is the name of the bucket in every request.
const Name = "ledger"

// remote is the bucket of a round.
type remote struct {
	*fakebucket.Bucket

	// The requests for objects that have come through a client of [remote.client].
	gets, puts atomic.Int64
}

func newRemote(seed uint64) *remote { return &remote{Bucket: fakebucket.New(fakebucket.S3, seed)} }

// client returns a client whose GETs and PUTs count as those of inputs.
func (r *remote) client() *sdk.Client {
	return NewClient(func(request *http.Request) (*http.Response, error) {
		switch {
		case request.Method == http.MethodPut:
			r.puts.Add(1)
		case request.Method == http.MethodGet && fakebucket.NameOf(request) != "":
			r.gets.Add(1)
		}
		return r.Do(request)
	})
}

func (r *remote) resetCounts() {
	r.TakeCounts()
	r.gets.Store(0)
	r.puts.Store(0)
}

// NewClient returns a client of a fake bucket. It signs no request, which saves CPU and changes no figure.
func NewClient(transport fakebucket.Func) *sdk.Client {
	return sdk.New(sdk.Options{
		Region:       "us-east-1",
		BaseEndpoint: aws.String(fakebucket.Endpoint),
		UsePathStyle: true,
		HTTPClient:   transport,
		Credentials:  aws.AnonymousCredentials{},
	})
}

// Objects reads and writes values as JSON, for baselines. It sends each request once.
type Objects struct{ Client *sdk.Client }

func withoutRetries(options *sdk.Options) { options.Retryer = aws.NopRetryer{} }

// Get decodes an object into value, and returns its ETag. That is "" if there is no such object.
func (o Objects) Get(ctx context.Context, name string, value any) (string, error) {
	reply, err := o.Client.GetObject(ctx, &sdk.GetObjectInput{Bucket: aws.String(Name), Key: &name}, withoutRetries)
	if codeOf(err) == "NoSuchKey" {
		return "", nil
	}
	if err != nil {
		return "", &backends.Error{Class: backends.ErrRefused, Err: err}
	}
	defer reply.Body.Close()

	body, err := io.ReadAll(reply.Body)
	if err != nil {
		return "", &backends.Error{Class: backends.ErrRefused, Err: err}
	}
	return aws.ToString(reply.ETag), json.Unmarshal(body, value)
}

// Put writes value if the object has this ETag, or, if etag is "", if there is no such object. It returns the new ETag.
func (o Objects) Put(ctx context.Context, name, etag string, value any) (string, error) {
	body, err := json.Marshal(value)
	if err != nil {
		return "", err
	}

	request := &sdk.PutObjectInput{Bucket: aws.String(Name), Key: &name, Body: bytes.NewReader(body)}
	if etag == "" {
		request.IfNoneMatch = aws.String("*")
	} else {
		request.IfMatch = &etag
	}

	reply, err := o.Client.PutObject(ctx, request, withoutRetries)
	if err != nil {
		return "", &backends.Error{Class: classOfPut(err), Err: err}
	}
	return aws.ToString(reply.ETag), nil
}

func classOfPut(err error) error {
	switch codeOf(err) {
	case "PreconditionFailed", "ConditionalRequestConflict", "NoSuchKey":
		return backends.ErrConflict
	case "SlowDown":
		return backends.ErrRefused
	}
	return backends.ErrUnknown
}

// codeOf returns the code with which the bucket has refused a request, or "".
func codeOf(err error) string {
	refusal, ok := errors.AsType[smithy.APIError](err)
	if !ok {
		return ""
	}
	return refusal.ErrorCode()
}
