package etcdtest

// KillAll kills all nodes at once.
//
// Deprecated: Call [Cluster.Kill] for each node.
func (c *Cluster) KillAll() { c.killAll() }
