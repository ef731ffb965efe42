package main

import (
	"context"
	"errors"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
)

// pendingIndex is a sparse index: it has only the pending records, so a scan of it is cheap.
const pendingIndex = "pending"

// open returns a table whose client uses only this endpoint and these credentials.
// On AWS you would pass the result of config.LoadDefaultConfig to dynamodb.NewFromConfig instead, and keep leaveThrottlesToRetry.
func open(s settings) *table {
	client := dynamodb.New(dynamodb.Options{
		BaseEndpoint: &s.endpoint,
		Region:       s.region,
		Credentials:  aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return s.credentials, nil }),
	}, leaveThrottlesToRetry)
	return &table{client: client, name: s.table, timeout: 10 * time.Second}
}

// create creates the table unless it exists, and waits until it is ready.
func (t *table) create(ctx context.Context) error {
	_, err := send(ctx, t.timeout, t.client.CreateTable, &dynamodb.CreateTableInput{
		TableName:   &t.name,
		BillingMode: types.BillingModePayPerRequest,
		AttributeDefinitions: []types.AttributeDefinition{
			{AttributeName: new("pk"), AttributeType: types.ScalarAttributeTypeS},
			{AttributeName: new("sk"), AttributeType: types.ScalarAttributeTypeS},
			{AttributeName: new("pending"), AttributeType: types.ScalarAttributeTypeS},
		},
		KeySchema: []types.KeySchemaElement{
			{AttributeName: new("pk"), KeyType: types.KeyTypeHash},
			{AttributeName: new("sk"), KeyType: types.KeyTypeRange},
		},
		GlobalSecondaryIndexes: []types.GlobalSecondaryIndex{{
			IndexName:  new(pendingIndex),
			KeySchema:  []types.KeySchemaElement{{AttributeName: new("pending"), KeyType: types.KeyTypeHash}},
			Projection: &types.Projection{ProjectionType: types.ProjectionTypeKeysOnly},
		}},
	})
	if _, exists := errors.AsType[*types.ResourceInUseException](err); err != nil && !exists {
		return err
	}
	return dynamodb.NewTableExistsWaiter(t.client).Wait(ctx, &dynamodb.DescribeTableInput{TableName: &t.name}, 5*time.Minute)
}
