// Package sheetstest is an in-memory fake of the Google Sheets v4 REST API, for tests that use the
// real client, google.golang.org/api/sheets/v4.
//
//	server := sheetstest.New(sheetstest.Options{TB: t})
//	service, err := server.Service(t.Context())
//	id := server.Create("Orders")
//	_, err = service.Spreadsheets.BatchUpdate(id, batch).Do()
//
// [Server.Client] and [Server.Service] use no sockets or goroutines, so they work in
// testing/synctest. [Server.Listen] serves a local port for other clients, such as gspread.
//
// # Fault injection
//
// [Server.Inject] puts a [Fault] on the nth call of a method; Options.Faults and [Server.SetFaults]
// choose one per call. Each [Kind] documents whether the call is applied. [Server.DeliverLate]
// applies delayed writes that have already returned 503.
//
// # Inspection
//
// [Server.Rows], [Server.Tabs] and [Server.Metadata] return the stored state, bypassing faults.
// [Server.Edit] simulates manual edits, [Server.Copy] copies a spreadsheet, and [Server.Stats]
// counts calls and bytes.
//
// # Undocumented behaviour
//
// Where Google's documentation is silent, the profiles [P1] and [P2] behave differently. Test under
// both, and do not depend on error messages.
//
// # Supported
//
// The methods are spreadsheets.create, get, getByDataFilter and batchUpdate; values.get, batchGet,
// update, batchUpdate, append, clear and batchClear; and developerMetadata.get and search. A batch
// may contain addSheet, deleteSheet, updateSheetProperties, updateCells, appendCells, sortRange, setBasicFilter,
// appendDimension, insertDimension, deleteDimension, addProtectedRange, deleteProtectedRange,
// createDeveloperMetadata, deleteDeveloperMetadata, and repeatCell for number formats.
//
// Batches are atomic and applied in order. Responses honour ranges, includeGridData and field
// masks, and omit trailing blanks. Errors decode as googleapi.Error. The limits are 10 MiB per
// request, 50,000 characters per cell, 100 per title, 30,000 of metadata per location, 100,000
// requests per batch, the grid bounds, and [Options].MaxCells.
//
// Ranges protected by [TabEditor.Protect] or [TabEditor.ProtectRange] reject the client's edits. An
// append finds the end of its table on arrival and writes later, so concurrent appends can
// overwrite each other.
//
// # Not supported
//
// Any other request fails Options.TB, returns 400 and is listed by [Server.Unsupported]. Formulas
// other than a literal HYPERLINK are stored but not evaluated; a test supplies results as [Computed].
// The only formats are those of [TabEditor.Format], filters hide nothing, and typed dates are not
// parsed. A table of [TabEditor.AddTable] has only a name and a range. There is no row or column
// metadata, no named ranges, no Drive, and no user except Options.Account.
package sheetstest
