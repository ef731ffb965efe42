package grid

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"cloud.google.com/go/auth"
	"golang.org/x/oauth2"
	"google.golang.org/api/googleapi"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/schedule"
)

// Kind is what a failed request proves.
type Kind int

const (
	// Unclear: nothing. A write may have been applied, or may still be.
	Unclear Kind = iota
	// Refused: the service replied that the request is bad. This request was not applied. That says
	// nothing of an identical one that was sent before.
	Refused
	// Denied: the setup is wrong, so that a retry cannot help. The request was not applied.
	Denied
	// Throttled: the quota is used up. Of a write it proves as little as Unclear.
	Throttled
)

// Failure is the error of a request. It holds no values of cells.
type Failure struct {
	Kind Kind
	// Status is the HTTP status, 0 if no complete response arrived.
	Status int
	// Cause names a recognised problem and its remedy, or the service's reason for refusing a batch.
	// It may be empty.
	Cause string
	// Request is the number, from 1, of the request for which a batch was refused, or 0 if the service
	// named none. If OnSheet is set, that request changes the sheet SheetID.
	Request int
	SheetID int64
	OnSheet bool
	// AddsCells says that the named request adds a sheet, rows or columns.
	AddsCells bool
	// Err is the error of the context if that had ended, else nil.
	Err error
}

// Error names the HTTP status or the end of the context.
func (f *Failure) Error() string {
	switch {
	case f.Err != nil:
		return "sheets request: " + f.Err.Error()
	case f.Status == 0:
		return "sheets request: no complete response"
	}
	return fmt.Sprintf("sheets request: HTTP status %d", f.Status)
}

// Unwrap returns the context's error.
func (f *Failure) Unwrap() error { return f.Err }

// MayBeRefusal reports whether the service may have found the request bad. It answers some bad requests
// with status 500 instead of 400.
func (f *Failure) MayBeRefusal() bool {
	return f.Kind == Refused || f.Status == http.StatusInternalServerError
}

const (
	causeCredentials = "the credentials were rejected; the key may be revoked or expired, or the clock wrong: create a new key or log in again"
	causeCertificate = "the TLS certificate cannot be verified; install the CA certificates (ca-certificates) or set SSL_CERT_FILE"
	causeDisabled    = "the Sheets API is disabled in the project of the credentials; run gcloud services enable sheets.googleapis.com"
	causeProject     = "the credentials need a quota project that they may use; run gcloud auth application-default set-quota-project, or set GOOGLE_CLOUD_QUOTA_PROJECT"
	causeNoProject   = "the project of the credentials, or their quota project, is deleted or misspelled; use another, or restore it"
	causeSuspended   = "Google has suspended the project of the credentials; see its notice in the Cloud console"
	causePerimeter   = "VPC Service Controls forbid the request; ask the administrator of the organization's perimeter"
	causeScope       = "the credentials lack a scope; request " + sheetsv4.SpreadsheetsScope
	causeNotShared   = "no access; share the spreadsheet with the account's email address as an editor"
	causeNotFound    = "no such spreadsheet; the id is the part of its URL after /d/"
	causeOffice      = "the file is an uploaded Office document; use File > Save as Google Sheets, and the id of the new file"
	causeQuota       = "the API quota is exhausted; lower the request rate or raise the project's quota"
)

// failure classifies the error of a read, or of a batch.
func (c *Client) failure(ctx context.Context, err error, batch ...*sheetsv4.Request) *Failure {
	if ended := schedule.Sleep(ctx, 0); ended != nil { // With the cause of its end.
		return c.Interrupted(ended)
	}
	response, ok := errors.AsType[*googleapi.Error](err)
	if !ok {
		f := transportFailure(err)
		c.health.noteFailure(f)
		return f
	}
	f := &Failure{Status: response.Code}
	f.Kind, f.Cause = classify(response)
	c.health.noteFailure(f)
	switch {
	case f.Cause == causeNotShared:
		f.Cause = c.notShared()
	case f.Kind == Refused && len(batch) > 0:
		f.explain(response.Message, batch)
	}
	return f
}

func classify(e *googleapi.Error) (Kind, string) {
	switch e.Code {
	case http.StatusBadRequest:
		if strings.HasPrefix(e.Message, "This operation is not supported for this document") {
			return Denied, causeOffice
		}
		if cause := causeOfReason(e); cause != "" {
			return Denied, cause
		}
		return Refused, ""
	case http.StatusRequestEntityTooLarge:
		return Refused, ""
	case http.StatusUnauthorized:
		return Denied, causeCredentials
	case http.StatusForbidden:
		return Denied, causeOfForbidden(e)
	case http.StatusNotFound:
		return Denied, causeNotFound
	case http.StatusTooManyRequests:
		return Throttled, causeQuota
	}
	return Unclear, ""
}

// causeOfForbidden explains status 403. A spreadsheet that is not shared has no reason.
func causeOfForbidden(e *googleapi.Error) string {
	reason := reasonOf(e)
	if reason == "" {
		return causeNotShared
	}
	return cmp.Or(causeOfReason(e), "Google denies the request for the reason "+reason)
}

// causeOfReason returns the remedy for the reason of e, or "" if there is none.
func causeOfReason(e *googleapi.Error) string {
	switch reasonOf(e) {
	case "SERVICE_DISABLED":
		if strings.Contains(e.Message, "requires a quota project") { // Only the message tells that from a disabled API.
			return causeProject
		}
		return causeDisabled
	case "USER_PROJECT_DENIED":
		return causeProject
	case "ACCESS_TOKEN_SCOPE_INSUFFICIENT":
		return causeScope
	case "CONSUMER_INVALID":
		return causeNoProject
	case "CONSUMER_SUSPENDED":
		return causeSuspended
	case "SECURITY_POLICY_VIOLATED":
		return causePerimeter
	}
	return ""
}

// reasonOf returns the reason in the ErrorInfo of e, which is a name from Google's error_reason.proto, or "".
//
// apierror.APIError.Reason does not serve: it ignores a body that also has the older field "errors", as those of Sheets do.
func reasonOf(e *googleapi.Error) string {
	for _, detail := range e.Details {
		fields, _ := detail.(map[string]any)
		if reason, ok := fields["reason"].(string); ok {
			return reason
		}
	}
	return ""
}

// transportFailure classifies an error without a response of the Sheets API.
func transportFailure(err error) *Failure {
	var token *http.Response
	if e, ok := errors.AsType[*auth.Error](err); ok {
		token = e.Response
	} else if e, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		token = e.Response
	}
	switch {
	case token != nil && slices.Contains([]int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden}, token.StatusCode):
		return &Failure{Kind: Denied, Status: token.StatusCode, Cause: causeCredentials}
	case strings.Contains(err.Error(), "tls: failed to verify certificate"): // Package oauth2/jwt keeps only the text.
		return &Failure{Kind: Denied, Cause: causeCertificate}
	}
	return &Failure{Kind: Unclear}
}

// CausedByQuota reports whether err says that a request was throttled, or ran out of time behind the quota.
func CausedByQuota(err error) bool {
	f, ok := errors.AsType[*Failure](err)
	return ok && f.Cause == causeQuota
}

// Rejected reports whether err says that the service refused a request as invalid.
func Rejected(err error) bool {
	f, ok := errors.AsType[*Failure](err)
	return ok && f.Kind == Refused
}
