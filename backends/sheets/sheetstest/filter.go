package sheetstest

import (
	"google.golang.org/api/sheets/v4"
)

// OpGetByDataFilter is the method spreadsheets.getByDataFilter.
const OpGetByDataFilter Op = "spreadsheets.getByDataFilter"

// filterArea resolves a data filter that is a range.
func (b *book) filterArea(f *sheets.DataFilter) (area, error) {
	switch {
	case f != nil && f.GridRange != nil:
		return b.area(f.GridRange)
	case f != nil && f.A1Range != "":
		return b.parseA1(f.A1Range)
	}
	return area{}, invalid("A data filter must set exactly one of its fields.")
}

// matcher compiles a data filter into a test of metadata. A range matches the metadata of its sheet.
func (b *book) matcher(f *sheets.DataFilter) (func(*entry) bool, error) {
	if f != nil && f.DeveloperMetadataLookup != nil {
		return b.lookup(f.DeveloperMetadataLookup)
	}
	a, err := b.filterArea(f)
	return func(e *entry) bool { return e.place == place{sheet: a.tab.id} }, err
}

// selected returns the range of a data filter, or the sheets whose metadata it matches.
func (b *book) selected(f *sheets.DataFilter) ([]area, error) {
	if f == nil || f.DeveloperMetadataLookup == nil {
		a, err := b.filterArea(f)
		return []area{a}, err
	}
	match, err := b.lookup(f.DeveloperMetadataLookup)
	if err != nil {
		return nil, err
	}
	var areas []area
	for _, e := range b.metadata {
		if match(e) && !e.place.book {
			areas = append(areas, b.tab(e.place.sheet).all())
		}
	}
	return areas, nil
}

func (b *book) getByDataFilter(filters []*sheets.DataFilter, grid bool) (any, error) {
	v := view{grid: grid}
	if filters != nil {
		v.areas = []area{} // Filters that match nothing select no sheet.
	}
	for _, f := range filters {
		areas, err := b.selected(f)
		if err != nil {
			return nil, err
		}
		v.areas = append(v.areas, areas...)
	}
	return b.render(v), nil
}
