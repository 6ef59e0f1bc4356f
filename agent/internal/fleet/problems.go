package fleet

import (
	"cmp"
	"time"

	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const ignoredAccountMessage = "the agent ignores this account, because kubernetes.dynamicAccountsOnly is true; " +
	"remove that setting to serve the account, or remove the account from kubernetes.accounts"

// Problems returns the problems that the served accounts do not report themselves, in any order.
func (r *Reloader) Problems() []*linkv1.Problem {
	list := r.fleet.problems(time.Now())
	if problem := r.Status().Problem; problem != "" {
		list = append(list, &linkv1.Problem{Type: linkv1.Problem_TYPE_CONFIGURATION,
			ReasonCode: string(reasoncode.InvalidConfiguration),
			Message:    "the new configuration was rejected, so the previous one is still in use: " + problem})
	}
	return list
}

func (f *Fleet) problems(now time.Time) (list []*linkv1.Problem) {
	add := func(t linkv1.Problem_Type, account string, code reasoncode.Code, message string) {
		list = append(list, &linkv1.Problem{Type: t, Account: account, ReasonCode: string(code), Message: message})
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for name, m := range f.accounts {
		if m.sessionAccount == nil {
			message := f.describeProblems(m)
			if message == credentials.ErrNotLoaded.Error() {
				message = ""
			}
			add(linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED, name, f.problemCode(m), message)
		} else if access, _ := m.credentialRefresher.Current(); access != nil {
			if err := access.CertificateValidity.CheckExpiry(now); err != nil {
				add(linkv1.Problem_TYPE_ACCOUNT_CERTIFICATE, name, reasoncode.FromError(err), err.Error())
			}
		}
	}
	for name, message := range f.rejectedAccounts {
		switch {
		case f.accounts[name] != nil:
		case accountname.Validate(name) != nil:
			add(linkv1.Problem_TYPE_CONFIGURATION, "", reasoncode.InvalidConfiguration, message)
		default:
			add(linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED, name, reasoncode.InvalidConfiguration, message)
		}
	}
	for _, name := range f.cfg.IgnoredAccounts {
		if f.accounts[name] == nil { // Otherwise, the agent serves a dynamic account with this name.
			add(linkv1.Problem_TYPE_CONFIGURATION, name, reasoncode.InvalidConfiguration, ignoredAccountMessage)
		}
	}
	return list
}

// problemCode returns the reason code for the result of describeProblems. The caller must hold f.mu.
func (f *Fleet) problemCode(m *managedAccount) reasoncode.Code {
	if f.rejectedAccounts[m.config.Name] != "" || m.inheritError != nil {
		return reasoncode.InvalidConfiguration
	}
	return cmp.Or(m.credentialRefresher.ProblemCode(), reasoncode.InvalidConfiguration)
}
