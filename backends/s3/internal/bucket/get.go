package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/middleware"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// Object describes what [Bucket.Get] has read. It is zero for an absent object, and has only the ETag for an unchanged one.
type Object struct {
	ETag string
	Size int
	// Age is the time since it was written, by the server's clock and in whole seconds. It is zero if the server does not say.
	Age time.Duration
	// Expires says that a lifecycle rule will delete it.
	Expires bool
}

// ErrDamaged is the permanent cause if an object is not what the store has written.
var ErrDamaged = failure.New("the store is damaged")

// Unreadable returns the error for an object that the server has delivered, or has called absent, but that is of no use.
func (b *Bucket) Unreadable(name string, cause error) error {
	cause = fmt.Errorf("the object %q: %w", b.Prefix+name, cause)
	if !errors.Is(cause, backends.ErrUndecodable) {
		cause = fmt.Errorf("%w: %w", ErrDamaged, cause)
	}
	return &backends.Error{Class: backends.ErrRefused, Err: cause}
}

// IsUnreadable reports whether err is a result of [Bucket.Unreadable].
func IsUnreadable(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, backends.ErrUndecodable)
}

// Get reads an object and passes it to decode, unless it is absent or still has the ETag known.
//
// A proxy can cut a reply short and give it a new length. So if decode fails, Get reads again, and only the same bytes
// twice are damage.
func (b *Bucket) Get(ctx context.Context, name, known string, decode func([]byte) error) (Object, error) {
	var rejected []byte
	var rejection error

	object, err := send(ctx, b, func(ctx context.Context) (Object, error) {
		object, text, err := b.download(ctx, name, known)
		if err != nil || rejection != nil && bytes.Equal(text, rejected) {
			return object, err
		}

		rejected, rejection = text, decode(text)
		if rejection != nil {
			return object, errors.New("the reply is not a whole object")
		}
		return object, nil
	})

	switch {
	case Status(err) == http.StatusNotModified && known != "":
		return Object{ETag: known}, nil
	case isAbsent(err):
		return Object{}, nil
	case err != nil:
		return Object{}, Refused(err)
	case rejection != nil:
		return Object{}, b.Unreadable(name, rejection)
	}
	return object, nil
}

func (b *Bucket) download(ctx context.Context, name, known string) (Object, []byte, error) {
	request := &sdk.GetObjectInput{Bucket: &b.Name, Key: b.key(name)}
	if known != "" {
		request.IfNoneMatch = &known
	}

	reply, err := b.Client.GetObject(ctx, request, ownRetries)
	if err != nil {
		return Object{}, nil, err
	}
	defer reply.Body.Close()

	text, err := io.ReadAll(reply.Body)
	if err != nil {
		return Object{}, nil, err
	}

	object := Object{ETag: aws.ToString(reply.ETag), Size: len(text), Expires: expires(reply.Expiration)}
	if object.ETag == "" {
		return Object{}, nil, errNoETag
	}

	now, hasDate := middleware.GetServerTime(reply.ResultMetadata)
	if hasDate && reply.LastModified != nil {
		object.Age = max(now.Sub(*reply.LastModified), 0)
	}
	return object, text, nil
}

// expires interprets the header x-amz-expiration. A directory bucket always sends it, with the value NotImplemented.
func expires(header *string) bool { return strings.Contains(aws.ToString(header), "expiry-date") }
