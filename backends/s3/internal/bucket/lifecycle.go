package bucket

import (
	"cmp"
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// ExpiringRule returns the ID of a lifecycle rule that would delete objects under the prefix. It finds none if the
// server refuses to show its rules.
func (b *Bucket) ExpiringRule(ctx context.Context) (id string, found bool, err error) {
	reply, err := send(ctx, b, func(ctx context.Context) (*sdk.GetBucketLifecycleConfigurationOutput, error) {
		return b.Client.GetBucketLifecycleConfiguration(ctx, &sdk.GetBucketLifecycleConfigurationInput{Bucket: &b.Name}, ownRetries)
	})
	if err != nil && isTransient(err) {
		return "", false, Refused(err)
	}
	if err != nil {
		return "", false, nil // The bucket has no rules, or the server or the role does not offer them.
	}

	for _, rule := range reply.Rules {
		if deletesCurrentObjects(rule) && appliesUnder(rule, b.Prefix) {
			return aws.ToString(rule.ID), true, nil
		}
	}
	return "", false, nil
}

// deletesCurrentObjects is false for a rule that removes only old versions, delete markers or unfinished uploads.
func deletesCurrentObjects(rule types.LifecycleRule) bool {
	if rule.Status != types.ExpirationStatusEnabled || rule.Expiration == nil {
		return false
	}
	return aws.ToInt32(rule.Expiration.Days) > 0 || rule.Expiration.Date != nil
}

// appliesUnder reports whether rule can select an object under prefix. Such objects have any size, and no tags.
func appliesUnder(rule types.LifecycleRule, prefix string) bool {
	filter := cmp.Or(rule.Filter, new(types.LifecycleRuleFilter))
	all := cmp.Or(filter.And, new(types.LifecycleRuleAndOperator))

	hasTag := filter.Tag != nil && aws.ToString(filter.Tag.Key) != ""
	if hasTag || len(all.Tags) > 0 {
		return false
	}

	//lint:ignore SA1019 Older rules have their prefix here.
	selected := cmp.Or(aws.ToString(all.Prefix), aws.ToString(filter.Prefix), aws.ToString(rule.Prefix))
	return strings.HasPrefix(prefix, selected) || strings.HasPrefix(selected, prefix)
}
