package grid

import (
	"slices"
	"strings"

	sheetsv4 "google.golang.org/api/sheets/v4"
)

// Protection says who may edit a sheet.
type Protection struct {
	// Editors and Groups are the email addresses that may edit, besides the owner. If there are
	// any, the service requires the caller to be among them.
	Editors []string `json:"editors,omitempty"`
	Groups  []string `json:"-"`
	// WarningOnly shows a warning and blocks no edit.
	WarningOnly bool `json:"warnOnly,omitempty"`
}

func protectionOf(r *sheetsv4.ProtectedRange) Protection {
	p := Protection{WarningOnly: r.WarningOnly}
	if r.Editors != nil && !r.WarningOnly {
		p.Editors, p.Groups = r.Editors.Users, r.Editors.Groups
	}
	return p
}

// With returns p with the editors of other added.
func (p Protection) With(other Protection) Protection {
	p.Groups = append(slices.Clip(p.Groups), p.lacks(other.Groups)...)
	p.Editors = append(slices.Clip(p.Editors), p.lacks(other.Editors)...)
	return p
}

func (p Protection) lacks(addresses []string) []string {
	have := slices.Concat(p.Editors, p.Groups)
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool {
		return slices.ContainsFunc(have, func(a string) bool { return strings.EqualFold(a, address) })
	})
}

// Apply returns the requests that protect a whole sheet by p, or none if it is already. The sheet
// keeps the editors that it has. A repeated or late copy of the requests is refused.
func (p Protection) Apply(tab *Tab) []*sheetsv4.Request {
	switch old := tab.Guard; {
	case !tab.Guarded:
		return []*sheetsv4.Request{p.protect(tab.ID)}
	case old.WarningOnly == p.WarningOnly && (p.WarningOnly || len(old.lacks(p.Editors)) == 0):
		return nil
	}
	return []*sheetsv4.Request{
		{DeleteProtectedRange: &sheetsv4.DeleteProtectedRangeRequest{ProtectedRangeId: tab.guardID}},
		p.With(tab.Guard).protect(tab.ID),
	}
}

func (p Protection) protect(sheetID int64) *sheetsv4.Request {
	protected := &sheetsv4.ProtectedRange{
		Range: &sheetsv4.GridRange{SheetId: sheetID}, WarningOnly: p.WarningOnly,
		Description: "Written by a queue. Edits may be lost.",
	}
	if !p.WarningOnly && len(p.Editors)+len(p.Groups) > 0 {
		protected.Editors = &sheetsv4.Editors{Users: p.Editors, Groups: p.Groups}
	}
	return &sheetsv4.Request{AddProtectedRange: &sheetsv4.AddProtectedRangeRequest{ProtectedRange: protected}}
}
