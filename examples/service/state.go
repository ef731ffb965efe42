package main

import "encoding/json"

// Account is the state of a log. Earlier builds of this service stored it as a bare balance.
// A new service needs no UnmarshalJSON.
type Account struct {
	Balance int64 `json:"balance"`
	// Rejected counts the entries that have no statement line, so that line numbers have no gaps.
	Rejected int64 `json:"rejected"`
}

// accountFields is an Account without its methods.
type accountFields Account

// UnmarshalJSON implements [json.Unmarshaler].
func (a *Account) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, &a.Balance) == nil {
		return nil
	}
	return json.Unmarshal(data, (*accountFields)(a))
}
