package grid

import (
	"encoding/json"
	"fmt"
	"os"
)

// credentialsVariable names the key file that Google's client uses by default.
const credentialsVariable = "GOOGLE_APPLICATION_CREDENTIALS"

// As returns c with the email address of its account, which only errors use. Call it before c is used.
func (c *Client) As(account string) *Client {
	c.account = account
	return c
}

// notShared returns the remedy for a spreadsheet that the account may not open or edit. Google's
// client does not reveal its account, so the default key file is a guess, and the text says so.
func (c *Client) notShared() string {
	if c.account != "" {
		return fmt.Sprintf("no access; share the spreadsheet with %q as an editor", c.account)
	}

	var key struct {
		Address string `json:"client_email"`
	}
	text, err := os.ReadFile(os.Getenv(credentialsVariable))
	if err != nil || json.Unmarshal(text, &key) != nil || key.Address == "" {
		return causeNotShared
	}
	return fmt.Sprintf("no access; share the spreadsheet with the account as an editor (the key in %s belongs to %q)", credentialsVariable, key.Address)
}
