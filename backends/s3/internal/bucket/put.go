package bucket

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
)

// Put writes an object if it has this ETag or, for "", if it is absent. The result has only the new ETag and Expires.
//
// unsure says that an attempt has failed which may have had an effect, or may still have one. A false condition then
// proves nothing, because that attempt may be what has made it false.
func (b *Bucket) Put(ctx context.Context, name, etag string, text []byte) (written Object, unsure bool, err error) {
	reply, err := send(ctx, b, func(ctx context.Context) (*sdk.PutObjectOutput, error) {
		reply, err := b.upload(ctx, name, etag, text)
		if err != nil && !isDefinite(err) {
			unsure = true
		}
		return reply, err
	})
	if err != nil {
		return Object{}, unsure, Refused(err)
	}
	return Object{ETag: *reply.ETag, Expires: expires(reply.Expiration)}, unsure, nil
}

// maxChunkBytes is the largest chunk that MinIO takes. Over TLS the SDK sends a body as one chunk, with its checksum at the
// end, unless the request already has that checksum.
const maxChunkBytes = 16 << 20

func (b *Bucket) upload(ctx context.Context, name, etag string, text []byte) (*sdk.PutObjectOutput, error) {
	request := &sdk.PutObjectInput{Bucket: &b.Name, Key: b.key(name), Body: bytes.NewReader(text)}
	if etag == "" {
		request.IfNoneMatch = aws.String("*")
	} else {
		request.IfMatch = &etag
	}
	if len(text) > maxChunkBytes && b.Client.Options().RequestChecksumCalculation == aws.RequestChecksumCalculationWhenSupported {
		sum := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(text))
		request.ChecksumCRC32 = aws.String(base64.StdEncoding.EncodeToString(sum))
	}

	reply, err := b.Client.PutObject(ctx, request, ownRetries)
	if err == nil && aws.ToString(reply.ETag) == "" {
		return nil, errNoETag
	}
	return reply, err
}

// TryCreate sends one write for an absent object, and reports whether the server has acknowledged it.
func (b *Bucket) TryCreate(ctx context.Context, name string, text []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, b.Timeout)
	defer cancel()

	_, err := b.upload(ctx, name, "", text)
	return err == nil
}

// MaxInterferences bounds how often a write is repeated because other requests for its object have interfered.
const MaxInterferences = 8

// Decide is [Bucket.Put], but repeats the write after 409, which leaves open whether its condition holds.
func (b *Bucket) Decide(ctx context.Context, name, etag string, text []byte) (err error) {
	for range MaxInterferences {
		_, _, err = b.Put(ctx, name, etag, text)
		if Status(err) != http.StatusConflict {
			break
		}
	}
	return err
}

// Create writes an object whose name determines its content, unless it exists.
func (b *Bucket) Create(ctx context.Context, name string, text []byte) error {
	err := b.Decide(ctx, name, "", text)
	if Status(err) == http.StatusPreconditionFailed {
		return nil
	}
	return err
}

// Delete removes an object, unless it is absent. A delayed request may do that much later, so the name must never be used again.
func (b *Bucket) Delete(ctx context.Context, name string) error {
	err := b.sendDelete(ctx, name, nil)
	if isAbsent(err) {
		return nil
	}
	return err
}

// DeleteIfMatch removes an object if it has this ETag. Some servers ignore that condition.
func (b *Bucket) DeleteIfMatch(ctx context.Context, name, etag string) error {
	return b.sendDelete(ctx, name, &etag)
}

func (b *Bucket) sendDelete(ctx context.Context, name string, ifMatch *string) error {
	request := sdk.DeleteObjectInput{Bucket: &b.Name, Key: b.key(name), IfMatch: ifMatch}

	_, err := send(ctx, b, func(ctx context.Context) (*sdk.DeleteObjectOutput, error) {
		return b.Client.DeleteObject(ctx, &request, ownRetries)
	})
	return Refused(err)
}
