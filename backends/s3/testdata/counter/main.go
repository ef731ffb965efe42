// Counter is the process of the previous release in TestRollingDeployment. That release compiles it.
//
//	counter ENDPOINT BUCKET PREFIX KEY
//
// It reads commands, and answers each with a line. "clean" and "expire N" answer with what they have removed, and any
// other line is the ID of an input, which gets its number.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/outbox"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	endpoint, bucket, prefix, key := os.Args[1], os.Args[2], os.Args[3], os.Args[4]

	client := sdk.New(sdk.Options{
		Region:       "us-east-1",
		BaseEndpoint: &endpoint,
		UsePathStyle: true,
		HTTPClient:   &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}},
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: os.Getenv("ACCESS_KEY"), SecretAccessKey: os.Getenv("SECRET_KEY")}, nil
		}),
	})
	db := must(s3.Open(ctx, client, bucket, s3.Config{Prefix: prefix}))

	table := outbox.OnEngine[int](db.Kind("test"))
	count := func(n int, _ string) (int, int, error) { return n + 1, n + 1, nil }
	write := outbox.New(func(id string) string { return id }, count, outbox.Config{})
	counter := must(outbox.Open(write, table, func(string) string { return key }, outbox.Options{}))

	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		switch line := lines.Text(); {
		case line == "clean":
			fmt.Println(must(db.Clean(ctx)))
		case strings.HasPrefix(line, "expire "):
			var limit int
			must(fmt.Sscanf(line, "expire %d", &limit))
			fmt.Println(must(table.Expire(ctx, func(_ string, entry outbox.Entry[int]) bool { return entry.Row < limit })))
		default:
			fmt.Println(must(counter.Submit(ctx, line)).Result.Row)
		}
	}
}
