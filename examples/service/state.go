package main

import "encoding/json"

// Account is the state of a log. Until its first rejection it is stored as a bare balance, the
// format of earlier builds of this service. A new service needs neither JSON method.
type Account struct {
	Balance int64 `json:"balance"`
	// Rejected counts the entries that have no statement line, so that line numbers have no gaps.
	Rejected int64 `json:"rejected"`
}

// accountFields is an Account without its methods.
type accountFields Account

// MarshalJSON implements [json.Marshaler].
func (a Account) MarshalJSON() ([]byte, error) {
	if a.Rejected == 0 {
		return json.Marshal(a.Balance)
	}
	return json.Marshal(accountFields(a))
}

// UnmarshalJSON implements [json.Unmarshaler].
func (a *Account) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, &a.Balance) == nil {
		return nil
	}
	return json.Unmarshal(data, (*accountFields)(a))
}
