package sheets

// Validate checks a transaction as [Queue.Submit] does before it looks at the spreadsheet, and returns
// the bytes that it takes in a request. A request holds 1.8 MB. The error is an [*Error].
func (t Transaction) Validate() (size int, err error) {
	if err := t.check(); err != nil {
		return 0, err
	}
	return t.weight(), nil
}
