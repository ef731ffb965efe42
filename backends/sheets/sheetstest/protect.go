package sheetstest

import (
	"slices"

	"google.golang.org/api/sheets/v4"
)

func addProtectedRange(d *draft, req *sheets.AddProtectedRangeRequest) (*sheets.Response, error) {
	if req.ProtectedRange == nil || req.ProtectedRange.Range == nil {
		return nil, invalid("A range must be specified.")
	}
	p := *copyProtected(req.ProtectedRange)
	a, err := d.area(p.Range)
	if err != nil {
		return nil, err
	}
	t, err := d.writable(a.tab.id)
	switch {
	case err != nil:
		return nil, err
	case p.WarningOnly && p.Editors != nil:
		return nil, firmly("ProtectedRange is warningOnly. Editors cannot be set on it.")
	case d.account != "" && p.Editors != nil && !slices.Contains(p.Editors.Users, d.account):
		return nil, firmly("You can't remove yourself as an editor.")
	case wholeSheet(&p) && slices.ContainsFunc(t.protected, wholeSheet):
		return nil, firmly("Sheet \"%s\" already has sheet protection.", t.title)
	case p.ProtectedRangeId == 0:
		p.ProtectedRangeId = d.unusedProtection()
	case d.protectedBy(p.ProtectedRangeId) != nil:
		return nil, invalid("A protected range with id %d already exists.", p.ProtectedRangeId)
	}
	if d.account != "" && p.Editors == nil && !p.WarningOnly {
		p.Editors = &sheets.Editors{Users: []string{d.account}}
	}
	p.RequestingUserCanEdit = true // The account that protects a range may edit it.
	t.protected = append(t.protected, &p)
	reply := copyProtected(&p)
	reply.Editors = nil // As in recorded replies of the service.
	return &sheets.Response{AddProtectedRange: &sheets.AddProtectedRangeResponse{ProtectedRange: reply}}, nil
}

// wholeSheet reports whether a protection is that of its whole sheet, of which there is one.
func wholeSheet(p *sheets.ProtectedRange) bool {
	r := p.Range
	return r.StartRowIndex == 0 && r.EndRowIndex == 0 && r.StartColumnIndex == 0 && r.EndColumnIndex == 0
}

func deleteProtectedRange(d *draft, req *sheets.DeleteProtectedRangeRequest) (*sheets.Response, error) {
	found := d.protectedBy(req.ProtectedRangeId)
	if found == nil {
		return nil, firmly("No protected range with id: %d", req.ProtectedRangeId)
	}
	t, err := d.writable(found.id)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(t.protected, func(p *sheets.ProtectedRange) bool { return p.ProtectedRangeId == req.ProtectedRangeId })
	if !t.protected[i].RequestingUserCanEdit {
		return nil, errProtected
	}
	t.protected = slices.Delete(t.protected, i, i+1)
	return &sheets.Response{}, nil
}

func (d *draft) unusedProtection() int64 {
	return d.unused(func(id int64) bool { return d.protectedBy(id) != nil })
}

// protectedBy returns the tab that holds the protected range.
func (b *book) protectedBy(id int64) *tab {
	for _, t := range b.tabs {
		if slices.ContainsFunc(t.protected, func(p *sheets.ProtectedRange) bool { return p.ProtectedRangeId == id }) {
			return t
		}
	}
	return nil
}

var errProtected = firmly("You are trying to edit a protected cell or object. " +
	"Please contact the spreadsheet owner to remove protection if you need to edit.")

// editable returns the tab of an area for writing, unless somebody else protected a part of it.
func (d *draft) editable(a area) (*tab, error) {
	t, err := d.writable(a.tab.id)
	if err != nil {
		return nil, err
	}
	forbidden := func(p *sheets.ProtectedRange) bool {
		r := p.Range
		return !p.RequestingUserCanEdit && !p.WarningOnly &&
			meet(a.row, a.endRow, r.StartRowIndex, r.EndRowIndex) && meet(a.col, a.endCol, r.StartColumnIndex, r.EndColumnIndex)
	}
	if !d.person && slices.ContainsFunc(t.protected, forbidden) {
		return nil, errProtected
	}
	return t, nil
}

// meet reports whether two spans have a part in common. The second has no end if that is 0.
func meet(from, to int, start, end int64) bool {
	return to > int(start) && (end == 0 || from < int(end))
}

// moveProtected makes the protected ranges follow n rows or columns that were inserted at an index,
// or deleted from it on if n is negative. Those of which nothing is left are gone.
func (t *tab) moveProtected(dimension string, at, n int64) {
	var moved []*sheets.ProtectedRange
	for _, p := range t.protected {
		if p = copyProtected(p); moveRange(p.Range, dimension, at, n) {
			moved = append(moved, p)
		}
	}
	t.protected = moved
}

// moveRange does that for one range, and reports whether any of it is left.
func moveRange(r *sheets.GridRange, dimension string, at, n int64) bool {
	start, end := &r.StartRowIndex, &r.EndRowIndex
	if dimension == "COLUMNS" {
		start, end = &r.StartColumnIndex, &r.EndColumnIndex
	}
	open := *end == 0
	if (*start > at || *start == at && n > 0) && !(open && *start == 0) {
		*start = max(at, *start+n)
	}
	if *end > at {
		*end = max(at, *end+n)
	}
	return open || *start < *end
}

// copyProtected returns a copy whose range may be changed, and shows the id of its sheet also if that
// is 0.
func copyProtected(p *sheets.ProtectedRange) *sheets.ProtectedRange {
	c := *p
	r := *p.Range
	r.ForceSendFields = []string{"SheetId"}
	c.Range = &r
	return &c
}
