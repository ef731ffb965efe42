package fakebucket

import (
	"encoding/xml"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// The callers of the methods in this file hold mu.

const pageLen = 1000

func xmlReply(page any) *http.Response {
	text, err := xml.Marshal(page)
	if err != nil {
		panic(err)
	}
	return reply(http.StatusOK, text)
}

// namesFrom returns the names with prefix that are at least first, in order.
func (b *Bucket) namesFrom(prefix, first string) (names []string) {
	for name := range b.objects {
		if strings.HasPrefix(name, prefix) && name >= first {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	return names
}

type listing struct {
	XMLName               xml.Name `xml:"ListBucketResult"`
	IsTruncated           bool
	NextContinuationToken string `xml:",omitempty"`
	Contents              []listedObject
	CommonPrefixes        []listedFolder
}

type listedObject struct {
	Key  string
	Size int
}

type listedFolder struct{ Prefix string }

func (b *Bucket) list(query url.Values) *http.Response {
	prefix := query.Get("prefix")

	limit, err := strconv.Atoi(query.Get("max-keys"))
	if err != nil || limit > pageLen {
		limit = pageLen
	}

	var page listing
	for _, name := range b.namesFrom(prefix, query.Get("continuation-token")) {
		current, exists := b.objects[name].current()

		first, _, isNested := strings.Cut(name[len(prefix):], "/")
		folder := listedFolder{prefix + first + "/"}
		isFolded := isNested && query.Get("delimiter") == "/"

		switch {
		case !exists || isFolded && slices.Contains(page.CommonPrefixes, folder):
		case len(page.Contents)+len(page.CommonPrefixes) == limit:
			page.IsTruncated, page.NextContinuationToken = true, name
			return xmlReply(page)
		case isFolded:
			page.CommonPrefixes = append(page.CommonPrefixes, folder)
		default:
			page.Contents = append(page.Contents, listedObject{name, len(current.body)})
		}
	}
	return xmlReply(page)
}
