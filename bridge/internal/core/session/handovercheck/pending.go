package handovercheck

import (
	"sync"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Pending holds the checks of one session that a caller is waiting for. The zero value has none.
type Pending struct {
	mu     sync.Mutex
	lastID uint64
	byID   map[uint64]chan *linkv1.HandoverCheckResult
}

func (p *Pending) add() (id uint64, result <-chan *linkv1.HandoverCheckResult) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byID == nil {
		p.byID = map[uint64]chan *linkv1.HandoverCheckResult{}
	}
	p.lastID++
	p.byID[p.lastID] = make(chan *linkv1.HandoverCheckResult, 1)
	return p.lastID, p.byID[p.lastID]
}

func (p *Pending) remove(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.byID, id)
}

// Deliver passes a result to the waiting caller, if there is one. It does not block.
func (p *Pending) Deliver(result *linkv1.HandoverCheckResult) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if results := p.byID[result.GetId()]; results != nil {
		delete(p.byID, result.GetId())
		results <- result
	}
}
