package main

import (
	"errors"
	"flag"

	"github.com/aws/aws-sdk-go-v2/aws"
)

type settings struct {
	endpoint, region, table string
	create                  bool
	credentials             aws.Credentials
}

// parseSettings has no default for the endpoint, so that a first try cannot reach an AWS account by accident.
func parseSettings(args []string, getenv func(string) string) (settings, error) {
	var s settings
	flags := flag.NewFlagSet("dynamodb", flag.ExitOnError)
	flags.StringVar(&s.endpoint, "endpoint", "", "the `URL` of DynamoDB or of an emulator (required)")
	flags.StringVar(&s.region, "region", "", "the region for which requests are signed (required)")
	flags.StringVar(&s.table, "table", "ledger", "the name of the table")
	flags.BoolVar(&s.create, "create", false, "create the table unless it exists")
	_ = flags.Parse(args) // It exits on an error.

	s.credentials = aws.Credentials{
		AccessKeyID:     getenv("AWS_ACCESS_KEY_ID"),
		SecretAccessKey: getenv("AWS_SECRET_ACCESS_KEY"),
		SessionToken:    getenv("AWS_SESSION_TOKEN"),
	}

	switch {
	case flags.NArg() > 0:
		return settings{}, errors.New("every argument must be a flag: see -h")
	case s.endpoint == "" || s.region == "":
		return settings{}, errors.New("-endpoint and -region are required; go doc shows how to run on an emulator")
	case !s.credentials.HasKeys():
		return settings{}, errors.New("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are required; an emulator takes any values")
	}
	return s, nil
}
