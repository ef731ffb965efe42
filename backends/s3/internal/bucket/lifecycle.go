package bucket

import (
	"cmp"
	"context"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// Rules is what the lifecycle rules say about the objects under the prefix. It is zero if the server refuses to show them.
type Rules struct {
	// Expire says that the rule with this ID would delete them.
	Expire bool
	ID     string
	// OnlyOlder says that a rule removes their noncurrent versions, and that none deletes current ones, whatever their tags.
	OnlyOlder bool
}

// Rules reads the lifecycle rules.
func (b *Bucket) Rules(ctx context.Context) (Rules, error) {
	reply, err := send(ctx, b, func(ctx context.Context) (*sdk.GetBucketLifecycleConfigurationOutput, error) {
		return b.Client.GetBucketLifecycleConfiguration(ctx, &sdk.GetBucketLifecycleConfigurationInput{Bucket: &b.Name}, ownRetries)
	})
	if err != nil && isTransient(err) {
		return Rules{}, Refused(err)
	}
	if err != nil {
		return Rules{}, nil // The bucket has no rules, or the server or the role does not offer them.
	}

	var removesOlder, deletesTagged bool
	for _, rule := range reply.Rules {
		switch {
		case rule.Status != types.ExpirationStatusEnabled || !appliesUnder(rule, b.Prefix):
		case !deletesCurrentObjects(rule):
			removesOlder = removesOlder || rule.NoncurrentVersionExpiration != nil
		case needsTags(rule): // The store sets none, but the user's client or another program may.
			deletesTagged = true
		default:
			return Rules{Expire: true, ID: aws.ToString(rule.ID)}, nil
		}
	}
	return Rules{OnlyOlder: removesOlder && !deletesTagged}, nil
}

// deletesCurrentObjects is false for a rule that removes only old versions, delete markers or unfinished uploads.
func deletesCurrentObjects(rule types.LifecycleRule) bool {
	return rule.Expiration != nil && (aws.ToInt32(rule.Expiration.Days) > 0 || rule.Expiration.Date != nil)
}

func filterOf(rule types.LifecycleRule) (*types.LifecycleRuleFilter, *types.LifecycleRuleAndOperator) {
	filter := cmp.Or(rule.Filter, new(types.LifecycleRuleFilter))
	return filter, cmp.Or(filter.And, new(types.LifecycleRuleAndOperator))
}

func needsTags(rule types.LifecycleRule) bool {
	filter, all := filterOf(rule)
	return filter.Tag != nil && aws.ToString(filter.Tag.Key) != "" || len(all.Tags) > 0
}

// appliesUnder reports whether rule can select an object under prefix. Such objects have any size.
func appliesUnder(rule types.LifecycleRule, prefix string) bool {
	filter, all := filterOf(rule)

	//lint:ignore SA1019 Older rules have their prefix here.
	selected := cmp.Or(aws.ToString(all.Prefix), aws.ToString(filter.Prefix), aws.ToString(rule.Prefix))
	return strings.HasPrefix(prefix, selected) || strings.HasPrefix(selected, prefix)
}
