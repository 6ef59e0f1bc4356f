package console

import (
	"net/http"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// maxDetailedAccounts is the number of accounts up to which an application's page shows all resources.
	maxDetailedAccounts = 6
	// A version group shows this many accounts before the rest is collapsed. An unhealthy account takes a whole line.
	maxVisibleHealthyAccounts, maxVisibleUnhealthyAccounts = 12, 3
)

// applicationPage is the template data for an application, as stored in Clouddriver's cache.
type applicationPage struct {
	resultTable

	Name     string
	Versions *adminv1.GetApplicationVersionsResponse
	Groups   []versionGroup
	// Accounts is empty if the application has too many accounts to show their resources.
	Accounts []applicationAccount
	// Truncated is true if the API omitted some resources of Accounts.
	Truncated bool
}

// versionGroup is a group of accounts, split into those that are always visible and the rest.
type versionGroup struct {
	*adminv1.VersionGroup

	Visible, Collapsed []*adminv1.CachedObject
}

// OmittedCount returns the number of accounts that the API did not list.
func (g versionGroup) OmittedCount() int { return int(g.GetTotalAccounts()) - len(g.GetWorkloads()) }

// HiddenCount returns the number of accounts that are not always visible.
func (g versionGroup) HiddenCount() int { return int(g.GetTotalAccounts()) - len(g.Visible) }

// applicationAccount holds an application's cached resources in one account.
type applicationAccount struct {
	Name string
	// AccountStatus is the status of the account if agents serve it. It is nil if Clouddriver's built-in provider
	// serves the account.
	AccountStatus *adminv1.Account
	Clusters      []spinnakerCluster
	// NetworkResources holds the application's load balancers and security groups.
	NetworkResources []*adminv1.CachedObject
}

// IsDisconnected reports whether the account's agent is disconnected, in which case the data is stale.
func (a applicationAccount) IsDisconnected() bool {
	return a.AccountStatus.GetState() == "stale" && !accounthealth.IsReconnecting(a.AccountStatus)
}

// spinnakerCluster is a cluster in Spinnaker's sense: a Deployment or other workload with its server groups.
type spinnakerCluster struct {
	*adminv1.CachedObject

	ServerGroups []serverGroup
	// EmptyServerGroupCount is the number of server groups without instances.
	EmptyServerGroupCount int
}

// serverGroup is a Spinnaker server group with its pods.
type serverGroup struct {
	*adminv1.CachedObject

	Pods []*adminv1.CachedObject
}

func (c *Console) handleApplication(req *pageRequest) error {
	p := applicationPage{resultTable: req.newResultTable(defaultResultLimit), Name: req.PathValue("name")}
	versions, err := c.api.GetApplicationVersions(req.Context(),
		&adminv1.GetApplicationVersionsRequest{Name: p.Name, Account: p.Account(), Limit: p.limit})
	if err != nil {
		return err
	}
	p.Versions = versions
	for _, g := range p.Versions.GetGroups() {
		n := maxVisibleUnhealthyAccounts
		if g.GetHealth() == "healthy" {
			n = maxVisibleHealthyAccounts
		}
		n = min(n, len(g.GetWorkloads()))
		p.Groups = append(p.Groups, versionGroup{g, g.GetWorkloads()[:n], g.GetWorkloads()[n:]})
	}
	if status := p.Versions.GetStatus(); p.Account() != "" ||
		status.GetComplete() && status.GetTotalAccounts() <= maxDetailedAccounts {
		if err := c.loadAccountCards(req, &p); err != nil {
			return err
		}
	}
	return c.render(req, http.StatusOK, "application", page{Title: p.Name, ActiveTab: "applications", Body: p})
}

// loadAccountCards adds the application's resources in each of the page's accounts.
func (c *Console) loadAccountCards(req *pageRequest, p *applicationPage) error {
	accounts := []string{p.Account()}
	if p.Account() == "" && len(p.Versions.GetStatus().GetAccountPatterns()) > 0 {
		// GetApplication returns all accounts, so request each of the user's accounts separately.
		accounts = nil
		for _, g := range p.Groups {
			for _, workload := range g.GetWorkloads() {
				accounts = append(accounts, workload.GetAccount())
			}
		}
		slices.Sort(accounts)
	}
	for _, account := range accounts {
		r, err := c.api.GetApplication(req.Context(), &adminv1.GetApplicationRequest{Name: p.Name, Account: account})
		if err != nil {
			return err
		}
		p.Truncated = p.Truncated || r.GetMore()
		for objects := r.GetObjects(); len(objects) > 0; {
			a, n := applicationAccount{Name: objects[0].GetAccount()}, 1
			for n < len(objects) && objects[n].GetAccount() == a.Name {
				n++
			}
			a.groupByOwner(objects[:n])
			p.Accounts, objects = append(p.Accounts, a), objects[n:]
		}
	}
	// Ignore the error, because the page can show the cached resources without the status of their accounts.
	agentAccounts, _ := c.listAccounts(req.Context(), true)
	for _, status := range agentAccounts {
		if i, found := slices.BinarySearchFunc(p.Accounts, status.GetName(), func(a applicationAccount,
			name string) int {
			return strings.Compare(a.Name, name)
		}); found {
			p.Accounts[i].AccountStatus = status
		}
	}
	return nil
}

// groupByOwner arranges resources into a tree by their owners.
func (a *applicationAccount) groupByOwner(objects []*adminv1.CachedObject) {
	keyOf := func(o *adminv1.CachedObject) string { return o.GetNamespace() + "/" + o.GetKind() + " " + o.GetName() }
	exists, owned := map[string]bool{}, map[string][]*adminv1.CachedObject{}
	for _, o := range objects {
		exists[keyOf(o)] = true
	}
	var roots []*adminv1.CachedObject
	for _, o := range objects {
		if owner := o.GetNamespace() + "/" + o.GetOwner(); exists[owner] {
			owned[owner] = append(owned[owner], o)
		} else {
			roots = append(roots, o)
		}
	}
	for _, o := range roots {
		if g := o.GetGroup(); g == "loadBalancers" || g == "securityGroups" {
			a.NetworkResources = append(a.NetworkResources, o)
			continue
		}
		c := spinnakerCluster{CachedObject: o}
		self := serverGroup{CachedObject: o}
		for _, child := range owned[keyOf(o)] {
			switch {
			case child.GetKind() == "pod":
				self.Pods = append(self.Pods, child)
			case child.GetWanted() == 0 && len(owned[keyOf(child)]) == 0:
				c.EmptyServerGroupCount++
			default:
				c.ServerGroups = append(c.ServerGroups, serverGroup{child, owned[keyOf(child)]})
			}
		}
		if o.GetKind() == "pod" {
			self.Pods = []*adminv1.CachedObject{o}
		}
		if len(c.ServerGroups) == 0 {
			c.ServerGroups = []serverGroup{self}
		}
		a.Clusters = append(a.Clusters, c)
	}
}
