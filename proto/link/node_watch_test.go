package link

// watchNode is an agent's list and watch of one account.
type fakeWatch struct {
	listed, listing bool
	list            []clusterEvent
	// from is the next event to read; seen the newest version that was read of each object.
	nextEvent int
	seen      map[string]int
}

// relist begins a list, as at the start and after a broken watch. It is a consistent snapshot, and the watch goes on
// from it.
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

// observe reads one object of a list or one event of a watch; false if there is none or no room.
func (n *agentNode) readNextEvent(account string) bool {
	inv, c, watch := n.records[account], n.w.clusters[account], n.watches[account]
	switch {
	case inv == nil || !n.core.Room(account) || n.waitForPolicy && !n.hasPolicy[account]:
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

// see takes one state of an object, unless a newer one was seen.
func (n *agentNode) applyEvent(account string, e clusterEvent) {
	inv, watch := n.records[account], n.watches[account]
	if e.version < watch.seen[e.name] {
		return
	}
	if watch.seen == nil {
		// A fetch of before the list.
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
