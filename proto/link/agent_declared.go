package link

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file is about which accounts an agent declares. They are all in one frame. What its bridge would not take is
// left out, and the others are served: beyond a limit the bridge would end the session.

const (
	// leastFrame is what every bridge takes in one frame: those of 0.1.0 take so much more than their largest body.
	leastFrame = 4 << 20
	// frameRoom is for what a frame has beside accounts, and for what compression may add.
	frameRoom = 64 << 10
	// MaxDeclaredBytes is what the accounts of an agent may have together (DeclaredBytes).
	MaxDeclaredBytes = MaxFrameBytes - frameRoom
)

// DeclaredBytes is what an account has in the frame that declares it.
func DeclaredBytes(account *linkv1.Account) int {
	return proto.Size(account) + 5 // a field's number, and its length
}

// frameBytes is how much the session's bridge takes in one frame.
func (s *agentSession) frameBytes() int {
	switch {
	case s.welcome == nil:
		return MaxFrameBytes
	case s.welcome.GetMaximumFrameBytes() == 0:
		return min(leastFrame+int(s.welcome.GetMaximumBodyBytes()), MaxFrameBytes)
	}
	return min(int(s.welcome.GetMaximumFrameBytes()), MaxFrameBytes)
}

// declared lists the accounts that the session's bridge takes, but for those that are renewed.
func (a *Agent) declared(renewed map[string]bool) []*linkv1.Account {
	a.leaveOut()
	list := make([]*linkv1.Account, 0, len(a.order))
	for _, acc := range a.order {
		if acc.beyond == "" && !renewed[acc.name] {
			list = append(list, acc.declared)
		}
	}
	return list
}

// leaveOut decides which accounts are not declared. Dynamic ones are the first to go: others can have them.
func (a *Agent) leaveOut() {
	count, room := limits.AccountsOfAgent, a.session.frameBytes()-frameRoom
	for _, name := range a.removed {
		room -= len(name) + 5
	}
	for _, dynamic := range []bool{false, true} {
		for _, acc := range a.order {
			if acc.declared.GetDynamic() > 0 != dynamic {
				continue
			}
			bytes := DeclaredBytes(acc.declared)
			switch {
			case bytes > maximumAccount:
				a.beyond(acc, fmt.Sprintf("the account declaration exceeds the limit of %d bytes",
					maximumAccount))
			case count == 0:
				a.beyond(acc, fmt.Sprintf(
					"this agent exceeds the limit of %d accounts; move some accounts to another agent",
					limits.AccountsOfAgent))
			case bytes > room:
				a.beyond(acc, fmt.Sprintf(
					"this agent's account declarations exceed the bridge's message size limit of %d bytes; move some accounts to another agent",
					a.session.frameBytes()))
			default:
				count, room = count-1, room-bytes
				a.within(acc)
			}
		}
	}
}

// beyond leaves an account out. Its records go on.
func (a *Agent) beyond(acc *agentAccount, problem string) {
	news := acc.beyond == ""
	acc.beyond = problem
	if news {
		acc.becomeStandby(a)
		a.act(Note{What: NoteRefused, Account: acc.name, Reason: problem})
		a.refuseBeyond(acc)
	}
}

// refuseBeyond tells the bridge why a dynamic account is not declared.
func (a *Agent) refuseBeyond(acc *agentAccount) {
	if revision := acc.declared.GetDynamic(); revision > 0 {
		a.Refuse(a.now, &linkv1.Assigned{Account: acc.name, Revision: revision, Problem: acc.beyond})
	}
}

// within declares an account, which may have been left out before: its bridge knows nothing of it then.
func (a *Agent) within(acc *agentAccount) {
	if acc.beyond != "" {
		acc.beyond, acc.factsDue = "", acc.facts != nil
		a.session.factsDue = true
	}
}

// known returns an account that the session's bridge may speak of, nil if there is none: what it says of another one
// was on its way when that was withdrawn.
func (a *Agent) known(name string) *agentAccount {
	if acc := a.accounts[name]; acc != nil && acc.beyond == "" {
		return acc
	}
	return nil
}

// assigned takes an account that the bridge gives. One that is there and left out is so still.
func (a *Agent) assigned(given *linkv1.Assign) {
	acc := a.accounts[given.GetAccount()]
	if acc != nil && acc.beyond != "" && acc.declared.GetDynamic() == given.GetRevision() {
		a.refuseBeyond(acc)
		return
	}
	a.act(TakeAccount{Assign: given})
}
