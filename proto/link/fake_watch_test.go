package link

// fakeWatch is an agent's list and watch for one account.
type fakeWatch struct {
	listed, listing bool
	list            []clusterEvent
	// nextEvent is the index of the next event to read. seen holds the newest version read of each object.
	nextEvent int
	seen      map[string]int
}

// relist starts a list, as on startup or after a broken watch. The list is a consistent snapshot, from which the watch
// continues.
func (n *agentNode) relist(account string) {
	inv, c, watch := n.records[account], n.w.clusters[account], n.watches[account]
	inv.notYetListed = map[string]bool{}
	for name := range inv.objects {
		inv.notYetListed[name] = true
	}
	*watch = fakeWatch{listed: true, listing: true, nextEvent: len(c.events), seen: map[string]int{}}
	for _, name := range intMapKeys(c.objects).sortedKeys() {
		watch.list = append(watch.list, clusterEvent{name: name, version: c.objects[name]})
	}
	for _, typ := range n.types() {
		n.core.NotLive(account, typ)
	}
	n.runActions()
}

// readNextEvent reads one listed object or one watch event. It returns false if there is none or the outbox is full.
func (n *agentNode) readNextEvent(account string) bool {
	inv, c, watch := n.records[account], n.w.clusters[account], n.watches[account]
	switch {
	case inv == nil || !n.core.HasOutboxSpace(account) || n.waitForPolicy && !n.hasPolicy[account]:
		return false
	case !watch.listed:
		n.relist(account)
	case watch.listing && len(watch.list) > 0:
		e := watch.list[0]
		watch.list = watch.list[1:]
		n.applyEvent(account, e)
	case watch.listing:
		for _, name := range boolMapKeys(inv.notYetListed).sortedKeys() {
			n.put(account, inv.delete(name))
		}
		watch.listing, inv.notYetListed = false, nil
		for _, typ := range n.types() {
			if n.unlistableType == "" || typ != n.unlistableType && typ != appType {
				n.core.Live(n.clock(), account, typ)
			}
		}
	case watch.nextEvent < len(c.events):
		watch.nextEvent++
		n.applyEvent(account, c.events[watch.nextEvent-1])
	default:
		return false
	}
	n.runActions()
	return true
}

// applyEvent applies one state of an object, unless a newer state was already seen.
func (n *agentNode) applyEvent(account string, e clusterEvent) {
	inv, watch := n.records[account], n.watches[account]
	if e.version < watch.seen[e.name] {
		return
	}
	if watch.seen == nil {
		// A fetch completed before the first list.
		watch.seen = map[string]int{}
	}
	watch.seen[e.name] = e.version
	if e.deleted {
		n.put(account, inv.delete(e.name))
	} else {
		n.put(account, inv.put(e.name, e.version))
	}
}

func intMapKeys(m map[string]int) entrySet {
	r := entrySet{}
	for k := range m {
		r[k] = 0
	}
	return r
}

func boolMapKeys(m map[string]bool) entrySet {
	r := entrySet{}
	for k := range m {
		r[k] = 0
	}
	return r
}
