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
	minFrameLimit = 4 << 20
	// frameRoom is for what a frame has beside accounts, and for what compression may add.
	frameOverhead = 64 << 10
	// MaxDeclaredBytes is what the accounts of an agent may have together (DeclaredBytes).
	MaxDeclaredBytes = MaxFrameBytes - frameOverhead
)

// DeclaredBytes is what an account has in the frame that declares it.
func DeclaredBytes(account *linkv1.Account) int {
	return proto.Size(account) + 5 // a field's number, and its length
}

// frameBytes is how much the session's bridge takes in one frame.
func (s *agentSession) maxFrameBytes() int {
	switch {
	case s.welcome == nil:
		return MaxFrameBytes
	case s.welcome.GetMaximumFrameBytes() == 0:
		return min(minFrameLimit+int(s.welcome.GetMaximumBodyBytes()), MaxFrameBytes)
	}
	return min(int(s.welcome.GetMaximumFrameBytes()), MaxFrameBytes)
}

// declared lists the accounts that the session's bridge takes, but for those that are renewed.
func (a *Agent) accountsToDeclare(replaced map[string]bool) []*linkv1.Account {
	a.applyDeclarationLimits()
	list := make([]*linkv1.Account, 0, len(a.accountList))
	for _, acc := range a.accountList {
		if acc.excludedReason == "" && !replaced[acc.name] {
			list = append(list, acc.declaration)
		}
	}
	return list
}

// leaveOut decides which accounts are not declared. Dynamic ones are the first to go: others can have them.
func (a *Agent) applyDeclarationLimits() {
	accountsLeft, bytesLeft := limits.AccountsOfAgent, a.session.maxFrameBytes()-frameOverhead
	for _, name := range a.pendingRemovals {
		bytesLeft -= len(name) + 5
	}
	for _, dynamic := range []bool{false, true} {
		for _, acc := range a.accountList {
			if acc.declaration.GetDynamic() > 0 != dynamic {
				continue
			}
			bytes := DeclaredBytes(acc.declaration)
			switch {
			case bytes > maxDeclarationBytes:
				a.excludeAccount(acc, fmt.Sprintf("the account declaration exceeds the limit of %d bytes",
					maxDeclarationBytes))
			case accountsLeft == 0:
				a.excludeAccount(acc, fmt.Sprintf(
					"this agent exceeds the limit of %d accounts; move some accounts to another agent",
					limits.AccountsOfAgent))
			case bytes > bytesLeft:
				a.excludeAccount(acc, fmt.Sprintf(
					"this agent's account declarations exceed the bridge's message size limit of %d bytes; move some accounts to another agent",
					a.session.maxFrameBytes()))
			default:
				accountsLeft, bytesLeft = accountsLeft-1, bytesLeft-bytes
				a.includeAccount(acc)
			}
		}
	}
}

// beyond leaves an account out. Its records go on.
func (a *Agent) excludeAccount(acc *agentAccount, problem string) {
	newlyExcluded := acc.excludedReason == ""
	acc.excludedReason = problem
	if newlyExcluded {
		acc.becomeStandby(a)
		a.emit(Note{What: NoteRefused, Account: acc.name, Reason: problem})
		a.rejectExcluded(acc)
	}
}

// refuseBeyond tells the bridge why a dynamic account is not declared.
func (a *Agent) rejectExcluded(acc *agentAccount) {
	if revision := acc.declaration.GetDynamic(); revision > 0 {
		a.Refuse(a.now, &linkv1.Assigned{Account: acc.name, Revision: revision, Problem: acc.excludedReason})
	}
}

// within declares an account, which may have been left out before: its bridge knows nothing of it then.
func (a *Agent) includeAccount(acc *agentAccount) {
	if acc.excludedReason != "" {
		acc.excludedReason, acc.factsDue = "", acc.facts != nil
		a.session.factsDue = true
	}
}

// known returns an account that the session's bridge may speak of, nil if there is none: what it says of another one
// was on its way when that was withdrawn.
func (a *Agent) declaredAccount(name string) *agentAccount {
	if acc := a.accounts[name]; acc != nil && acc.excludedReason == "" {
		return acc
	}
	return nil
}

// assigned takes an account that the bridge gives. One that is there and left out is so still.
func (a *Agent) handleAssign(assign *linkv1.Assign) {
	acc := a.accounts[assign.GetAccount()]
	if acc != nil && acc.excludedReason != "" && acc.declaration.GetDynamic() == assign.GetRevision() {
		a.rejectExcluded(acc)
		return
	}
	a.emit(TakeAccount{Assign: assign})
}
