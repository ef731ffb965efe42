package redact

// Values returns text with "..." in place of the values that common drivers quote. Unlike [Text], it keeps the rest of such
// a message where it knows the place of the value, and it keeps every message of an SQL server that it does not know.
func Values(text string) string {
	for _, kind := range messageKinds {
		text = kind.message.ReplaceAllStringFunc(text, kind.withoutValues)
	}
	return text
}

// withoutValues is [Values] for a message of this kind.
func (k messageKind) withoutValues(message string) string {
	const keptParts = "${1}...${2}"

	if k.harmless != nil && k.harmless.MatchString(message) {
		return message
	}

	known := false
	for _, quotation := range k.quotations {
		known = known || quotation.MatchString(message)
		message = quotation.ReplaceAllString(message, keptParts)
	}

	if known || k.otherwise == nil {
		return message
	}
	return k.otherwise.ReplaceAllString(message, keptParts)
}
