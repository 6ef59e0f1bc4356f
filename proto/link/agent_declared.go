package link

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file selects the accounts that an agent declares. All declarations travel in one frame, and the bridge closes a
// session that exceeds a limit. The agent therefore excludes the accounts that do not fit and serves the rest.

const (
	// minSupportedFrameBytes is the frame size that a bridge accepts before it has announced its limit.
	minSupportedFrameBytes = 4 << 20
	// frameOverheadBytes reserves space for a frame's other fields and for compression overhead.
	frameOverheadBytes = 64 << 10
	// MaxDeclaredBytes limits the total DeclaredBytes of an agent's accounts.
	MaxDeclaredBytes = MaxFrameBytes - frameOverheadBytes
)

// DeclaredBytes returns the size of an account in the frame that declares it.
func DeclaredBytes(account *linkv1.Account) int {
	return proto.Size(account) + 5 // field tag and length prefix
}

// maxFrameBytes returns the largest frame size that the session's bridge accepts.
func (s *agentSession) maxFrameBytes() int {
	if s.welcome == nil {
		return MaxFrameBytes
	}
	return min(int(s.welcome.GetMaximumFrameBytes()), MaxFrameBytes)
}

// accountsToDeclare returns the accounts that fit within the bridge's limits. It omits the accounts named in replaced.
func (a *Agent) accountsToDeclare(replaced map[string]bool) []*linkv1.Account {
	a.applyDeclarationLimits()
	list := make([]*linkv1.Account, 0, len(a.accountList))
	for _, acc := range a.accountList {
		if acc.excludedReason == "" && !replaced[acc.name] {
			list = append(list, acc.currentDeclaration())
		}
	}
	return list
}

// currentDeclaration returns the host program's declaration, with the settings that a waiting account was offered.
func (acc *agentAccount) currentDeclaration() *linkv1.Account {
	if acc.offeredSettings == nil {
		return acc.declaration
	}
	declaration := proto.CloneOf(acc.declaration)
	declaration.Inherited = acc.offeredSettings
	return declaration
}

// rememberOfferedSettings declares a waiting account again if its inherited settings are new. settings may be nil.
func (a *Agent) rememberOfferedSettings(acc *agentAccount, settings *linkv1.Account) {
	if settings == nil || proto.Equal(acc.currentDeclaration().GetInherited(), settings) {
		return
	}
	acc.offeredSettings = settings
	a.session.declarationPending = true
}

// applyDeclarationLimits excludes the accounts that exceed a limit. Dynamic accounts are excluded first, because other
// agents can serve them.
func (a *Agent) applyDeclarationLimits() {
	accountsLeft, bytesLeft := limits.AccountsPerAgent, a.session.maxFrameBytes()-frameOverheadBytes
	for _, name := range a.pendingRemovals {
		bytesLeft -= len(name) + 5
	}
	for _, dynamic := range []bool{false, true} {
		for _, acc := range a.accountList {
			if acc.declaration.GetDynamic() > 0 != dynamic {
				continue
			}
			bytes := DeclaredBytes(acc.currentDeclaration())
			switch {
			case bytes > maxDeclarationBytes:
				a.excludeAccount(acc, fmt.Sprintf("the account declaration exceeds the limit of %d bytes",
					maxDeclarationBytes))
			case accountsLeft == 0:
				a.excludeAccount(acc, fmt.Sprintf(
					"this agent exceeds the limit of %d accounts; move some accounts to another agent",
					limits.AccountsPerAgent))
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

// excludeAccount omits an account from the list that the agent declares, and puts the account on standby.
func (a *Agent) excludeAccount(acc *agentAccount, problem string) {
	newlyExcluded := acc.excludedReason == ""
	acc.excludedReason = problem
	if newlyExcluded {
		acc.markStandby(a)
		a.emit(Note{What: NoteRefused, Account: acc.name, Reason: problem})
		a.rejectExcludedAccount(acc)
	}
}

// rejectExcludedAccount reports to the bridge why a dynamic account is not declared.
func (a *Agent) rejectExcludedAccount(acc *agentAccount) {
	if revision := acc.declaration.GetDynamic(); revision > 0 {
		a.RejectAssignment(a.now, &linkv1.Assigned{Account: acc.name, Revision: revision, Problem: acc.excludedReason,
			ProblemCode: string(reasoncode.AssignmentRejected)})
	}
}

// includeAccount marks an account as declared. If the account was excluded before, its cluster information is sent
// again, because the bridge does not have it.
func (a *Agent) includeAccount(acc *agentAccount) {
	if acc.excludedReason != "" {
		acc.excludedReason = ""
		a.resendClusterInfo(acc)
	}
}

func (a *Agent) resendClusterInfo(acc *agentAccount) {
	acc.clusterInfoPending = acc.clusterInfo != nil
	a.session.clusterInfoPending = true
}

// declaredAccount returns the named account if it is declared to the bridge, and nil otherwise. Callers use it to
// ignore frames that were in flight when an account was withdrawn.
func (a *Agent) declaredAccount(name string) *agentAccount {
	if acc := a.accounts[name]; acc != nil && acc.excludedReason == "" {
		return acc
	}
	return nil
}

// handleAssign processes a dynamic account that the bridge assigns. If the agent has already excluded the same revision
// of the account for exceeding a limit, it rejects the assignment again.
func (a *Agent) handleAssign(assign *linkv1.Assign) {
	acc := a.accounts[assign.GetAccount()]
	if acc != nil && acc.excludedReason != "" && acc.declaration.GetDynamic() == assign.GetRevision() {
		a.rejectExcludedAccount(acc)
		return
	}
	a.emit(TakeAccount{Assign: assign})
}
