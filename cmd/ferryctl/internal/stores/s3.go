package stores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3"
)

// s3Address is a parsed s3://BUCKET/PREFIX?region=NAME&endpoint=URL. Only the bucket is required.
type s3Address struct {
	bucket, prefix, region, endpoint string

	hasPrefix bool // Otherwise prefix is the default.
}

// parseS3 quotes no part of the address in its errors, because a user may have put credentials there.
func parseS3(address string) (s3Address, error) {
	u, err := url.Parse(address)
	if err != nil || u.User != nil || u.Host == "" || u.Port() != "" || u.Fragment != "" {
		return s3Address{}, errors.New("the S3 address must be s3://BUCKET/PREFIX: name a server with ?endpoint=URL, " +
			"and give the credentials as to the AWS CLI")
	}

	parameters, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return s3Address{}, errors.New("the parameters of the S3 address are not those of a URL")
	}
	for name, values := range parameters {
		if name != "region" && name != "endpoint" || len(values) > 1 {
			return s3Address{}, errors.New("the S3 address has a parameter without effect: there are only one region and one endpoint")
		}
	}

	prefix := strings.Trim(u.Path, "/")
	parsed := s3Address{u.Host, cmp.Or(prefix, "goferry"), parameters.Get("region"), parameters.Get("endpoint"), prefix != ""}
	if parameters.Has("endpoint") && !isEndpoint(parsed.endpoint) {
		return s3Address{}, errors.New("the endpoint of the S3 address must be a URL without credentials, such as http://localhost:8333")
	}
	return parsed, nil
}

func isEndpoint(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil
}

func openS3(ctx context.Context, address string, create bool) (*Store, error) {
	parsed, client, err := connectS3(ctx, address)
	if err != nil {
		return nil, err
	}
	db, err := s3.Open(ctx, client, parsed.bucket, s3.Config{Prefix: parsed.prefix, Existing: !create})
	if err != nil {
		return nil, err
	}

	name := "s3://" + parsed.bucket + "/" + parsed.prefix
	return &Store{
		Name:     name,
		Location: name + " " + aws.ToString(client.Options().BaseEndpoint),
		Kinds:    db.Kinds,
		Kind:     func(name string) durable.Copier { return db.Kind(name).(durable.Copier) },
		Close:    func() error { return nil },
		Clean:    db.Clean,
		Backup: func(ctx context.Context, target string, saved func(string, int)) error {
			return backUp(ctx, db, target, saved)
		},
	}, nil
}

func connectS3(ctx context.Context, address string) (s3Address, *sdk.Client, error) {
	parsed, err := parseS3(address)
	if err != nil {
		return s3Address{}, nil, err
	}

	client, err := parsed.client(ctx)
	return parsed, client, err
}

// idleConnections is more than a command uses at once. With the SDK's 10, most requests would first open a connection.
const idleConnections = 256

func (a s3Address) client(ctx context.Context) (*sdk.Client, error) {
	connections := awshttp.NewBuildableClient().WithTransportOptions(func(transport *http.Transport) {
		transport.MaxIdleConns = idleConnections
		transport.MaxIdleConnsPerHost = idleConnections
	})

	settings, err := config.LoadDefaultConfig(ctx, config.WithRegion(a.region), config.WithHTTPClient(connections))
	if err != nil {
		return nil, err
	}
	if settings.Region == "" {
		return nil, errors.New("the S3 address has no region: add ?region=NAME, or set AWS_REGION")
	}

	// Otherwise each request would look for them again, until its retries are used up.
	if _, err := settings.Credentials.Retrieve(ctx); err != nil {
		return nil, fmt.Errorf("found no credentials for S3: set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY: %w", err)
	}

	return sdk.NewFromConfig(settings, func(options *sdk.Options) {
		if a.endpoint != "" {
			options.BaseEndpoint = &a.endpoint
		}
		options.UsePathStyle = options.BaseEndpoint != nil // Other servers seldom have a host for each bucket.
	}), nil
}
