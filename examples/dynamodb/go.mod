// In a module of its own, so that only those who run it download the AWS SDK.
module github.com/goferry/goferry/examples/dynamodb

go 1.26.0

require (
	github.com/aws/aws-sdk-go-v2 v1.52.2
	github.com/aws/aws-sdk-go-v2/service/dynamodb v1.76.3
	github.com/goferry/goferry v1.999.0-local
	golang.org/x/sync v0.25.0
)

require (
	github.com/anishathalye/porcupine v1.3.1 // indirect
	github.com/aws/aws-sdk-go-v2/internal/configsources v1.5.27 // indirect
	github.com/aws/aws-sdk-go-v2/internal/endpoints/v2 v2.8.27 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/accept-encoding v1.13.37 // indirect
	github.com/aws/aws-sdk-go-v2/service/internal/endpoint-discovery v1.13.20 // indirect
	github.com/aws/smithy-go v1.35.1 // indirect
	github.com/sourcegraph/conc v0.3.0 // indirect
	pgregory.net/rapid v1.3.0 // indirect
)

replace github.com/goferry/goferry => ../..
