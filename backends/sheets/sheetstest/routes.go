package sheetstest

import (
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"strings"

	"google.golang.org/api/sheets/v4"
)

// action is a routed and decoded call.
type action struct {
	op     Op
	book   string
	write  bool
	fields mask
	bad    error // The request does not decode.
	read   func(*book) (any, error)
	apply  func(*draft) (any, error)
}

// route finds the endpoint of a request and decodes its parameters.
func (s *Server) route(r *http.Request, body []byte) (*action, error) {
	path, found := strings.CutPrefix(r.URL.EscapedPath(), "/v4/spreadsheets")
	parts := strings.Split(path, "/")[1:]
	e, ok := endpoints[pathKey(r.Method, parts)]
	if !ok || !found || path != "" && path[0] != '/' {
		return nil, unmodelled("%s %s", r.Method, r.URL.Path)
	}
	sent := &input{query: r.URL.Query(), body: body, traits: s.traits}
	if len(parts) > 0 {
		sent.book, sent.argument = unescape(parts[0]), unescape(parts[len(parts)-1])
	}
	a := &action{op: e.op, book: sent.book, write: e.write}
	a.fields, a.bad = parseMask(sent.query.Get("fields"), e.answer)
	sent.fields = a.fields
	if len(body) > maxBody {
		a.bad = firmly("Request payload size exceeds the limit: %d bytes.", maxBody)
	}
	if a.bad == nil {
		a.bad = e.decode(sent, a)
	}
	return a, nil
}

func unescape(part string) string {
	text, _ := url.PathUnescape(part) // An escaped path always unescapes.
	return text
}

// pathKey is the shape of a call, as "POST/*/values/*:append". It cuts the verb off the last part,
// which may itself hold colons.
func pathKey(method string, parts []string) string {
	key := method
	verb := ""
	if last := len(parts) - 1; last >= 0 && (method == http.MethodPost || last == 1) {
		if i := strings.LastIndex(parts[last], ":"); i >= 0 {
			parts[last], verb = parts[last][:i], parts[last][i:]
		}
	}
	for i, part := range parts {
		if i != 1 {
			part = "*"
		}
		key += "/" + part
	}
	return key + verb
}

// input is what a request brings.
type input struct {
	book, argument string
	query          url.Values
	body           []byte
	fields         mask
	traits         traits
}

// grid reports whether the response shall hold cells. A fields mask overrides the flag of the
// request.
func (sent *input) grid(flag bool) bool {
	if sent.fields != nil {
		return sent.fields.wants("sheets", "data")
	}
	return flag
}

// endpoint is one method of the service.
type endpoint struct {
	op     Op
	write  bool
	answer reflect.Type
	decode func(*input, *action) error
}

func reads[Answer any](op Op, decode func(*input, *action) error) endpoint {
	return endpoint{op: op, answer: reflect.TypeFor[Answer](), decode: decode}
}

func writes[Answer any](op Op, decode func(*input, *action) error) endpoint {
	return endpoint{op: op, write: true, answer: reflect.TypeFor[Answer](), decode: decode}
}

// endpoints holds the methods that are modelled, by their [pathKey].
var endpoints = map[string]endpoint{
	"POST":                            writes[sheets.Spreadsheet](OpCreate, decodeCreate),
	"POST/*:batchUpdate":              writes[sheets.BatchUpdateSpreadsheetResponse](OpBatchUpdate, decodeBatchUpdate),
	"POST/*/values/*:append":          writes[sheets.AppendValuesResponse](OpValuesAppend, decodeValuesAppend),
	"PUT/*/values/*":                  writes[sheets.UpdateValuesResponse](OpValuesUpdate, decodeValuesUpdate),
	"POST/*/values:batchUpdate":       writes[sheets.BatchUpdateValuesResponse](OpValuesBatchUpdate, decodeValuesBatchUpdate),
	"POST/*/values/*:clear":           writes[sheets.ClearValuesResponse](OpValuesClear, decodeValuesClear),
	"POST/*/values:batchClear":        writes[sheets.BatchClearValuesResponse](OpValuesBatchClear, decodeValuesBatchClear),
	"GET/*":                           reads[sheets.Spreadsheet](OpGet, decodeGet),
	"POST/*:getByDataFilter":          reads[sheets.Spreadsheet](OpGetByDataFilter, decodeGetByDataFilter),
	"GET/*/values/*":                  reads[sheets.ValueRange](OpValuesGet, decodeValuesGet),
	"GET/*/values:batchGet":           reads[sheets.BatchGetValuesResponse](OpValuesBatchGet, decodeValuesBatchGet),
	"GET/*/developerMetadata/*":       reads[sheets.DeveloperMetadata](OpMetadataGet, decodeMetadataGet),
	"POST/*/developerMetadata:search": reads[sheets.SearchDeveloperMetadataResponse](OpMetadataSearch, decodeMetadataSearch),
}

func decodeGet(sent *input, a *action) error {
	grid := sent.grid(sent.query.Get("includeGridData") == "true")
	a.read = func(b *book) (any, error) { return b.get(sent.query["ranges"], grid) }
	return nil
}

func decodeGetByDataFilter(sent *input, a *action) error {
	var req sheets.GetSpreadsheetByDataFilterRequest
	a.read = func(b *book) (any, error) { return b.getByDataFilter(req.DataFilters, sent.grid(req.IncludeGridData)) }
	return decode(sent.body, &req)
}

func decodeBatchUpdate(sent *input, a *action) error {
	b, err := decodeBatch(sent.body)
	if err != nil {
		return err
	}
	b.fields = sent.fields
	a.apply = b.apply
	return nil
}

func decodeValuesGet(sent *input, a *action) error {
	o, err := sent.valueOptions()
	a.read = func(b *book) (any, error) { return b.values(sent.argument, o) }
	return err
}

func decodeValuesBatchGet(sent *input, a *action) error {
	o, err := sent.valueOptions()
	a.read = func(b *book) (any, error) { return b.batchGet(sent.query["ranges"], o) }
	return err
}

func (sent *input) valueOptions() (valueOptions, error) {
	o, err := parseValueOptions(sent.query.Get("valueRenderOption"), sent.query.Get("majorDimension"))
	o.beyondGrid = sent.traits.readsBeyondGrid
	return o, err
}

// values decodes the body of values.update and values.append, and how they want it written.
func (sent *input) values() (*sheets.ValueRange, writing, error) {
	v := &sheets.ValueRange{}
	if err := decode(sent.body, v); err != nil {
		return nil, writing{}, err
	}
	q := sent.query
	w, err := parseWriting(q.Get("valueInputOption"), strings.EqualFold(q.Get("includeValuesInResponse"), "true"), q.Get("responseValueRenderOption"), v.MajorDimension)
	return v, w, err
}

func decodeValuesUpdate(sent *input, a *action) error {
	v, w, err := sent.values()
	a.apply = func(d *draft) (any, error) { return d.updateValues(sent.argument, v, w) }
	return err
}

func decodeValuesAppend(sent *input, a *action) error {
	v, w, err := sent.values()
	insert := sent.query.Get("insertDataOption")
	if err == nil && insert != "" && insert != "OVERWRITE" && insert != "INSERT_ROWS" {
		err = firmly("Invalid value at 'insert_data_option': %q", insert)
	}
	a.apply = func(d *draft) (any, error) { return d.appendValues(sent.argument, v, w, insert == "INSERT_ROWS") }
	return err
}

func decodeValuesBatchUpdate(sent *input, a *action) error {
	var req sheets.BatchUpdateValuesRequest
	if err := decode(sent.body, &req); err != nil {
		return err
	}
	w, err := parseWriting(req.ValueInputOption, req.IncludeValuesInResponse, req.ResponseValueRenderOption, "")
	a.apply = func(d *draft) (any, error) { return d.batchUpdateValues(&req, w) }
	return err
}

func decodeValuesClear(sent *input, a *action) error {
	a.apply = func(d *draft) (any, error) {
		cleared, err := d.clearValues(sent.argument)
		return &sheets.ClearValuesResponse{SpreadsheetId: d.id, ClearedRange: cleared}, err
	}
	return nil
}

func decodeValuesBatchClear(sent *input, a *action) error {
	var req sheets.BatchClearValuesRequest
	a.apply = func(d *draft) (any, error) { return d.batchClearValues(req.Ranges) }
	return decode(sent.body, &req)
}

func decodeMetadataGet(sent *input, a *action) error {
	id, err := strconv.ParseInt(sent.argument, 10, 32)
	if err != nil {
		return firmly("Invalid value at 'metadata_id': %q", sent.argument)
	}
	a.read = func(b *book) (any, error) { return b.metadataByID(id) }
	return nil
}

func decodeMetadataSearch(sent *input, a *action) error {
	var req sheets.SearchDeveloperMetadataRequest
	a.read = func(b *book) (any, error) { return b.searchMetadata(&req) }
	return decode(sent.body, &req)
}

// createBody is a spreadsheet to create, its sheets as addSheet has them.
type createBody struct {
	sheets.Spreadsheet
	Sheets []*addSheetRequest `json:"sheets"`
}

func decodeCreate(sent *input, a *action) error {
	var req createBody
	a.apply = func(d *draft) (any, error) { return d.create(&req) }
	return decode(sent.body, &req)
}

func (d *draft) create(req *createBody) (any, error) {
	if strings.HasSuffix(d.account, "gserviceaccount.com") {
		return nil, denied("", "The caller does not have permission")
	}
	d.title = "Untitled spreadsheet"
	if req.Properties != nil && req.Properties.Title != "" {
		d.title = req.Properties.Title
	}
	if len(req.Sheets) == 0 {
		d.tabs = []*tab{newTab(0, "Sheet1")}
	}
	for i, sheet := range req.Sheets {
		if _, err := addSheet(d, sheet); err != nil {
			return nil, within(fmt.Sprintf("sheets[%d]", i), err)
		}
	}
	return d.render(view{}), nil
}
