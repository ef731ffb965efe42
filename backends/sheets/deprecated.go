package sheets

// FenceKind selected the mechanism that rejects a second writer.
//
// Deprecated: There is one fence, and [Config].Fence is ignored.
type FenceKind int

const (
	// MetadataFence uses the ids of developer metadata.
	//
	// Deprecated: It is always used.
	MetadataFence FenceKind = iota
	// SwapFence used the ids of sheets.
	//
	// Deprecated: The first write converts such a spreadsheet to the metadata fence.
	SwapFence
)
