package cloudexec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// AKS is a cluster at Azure, as kubelogin's arguments name it. Resolve lays the environment over it.
type AKS struct {
	// Login is workloadidentity, spn or msi.
	Login string
	// Server is the application that stands for the API server.
	ServerID, TenantID, ClientID string
	// Environment is AzurePublicCloud ("" too), AzureUSGovernmentCloud or AzureChinaCloud, or one of kubelogin's other
	// names for them.
	Environment string
	// Authority is where one logs in; "": the Environment's.
	Authority string
	// Secret or Certificate (a PEM file with its key) proves a service principal.
	Secret, Certificate string
	// TokenFile proves a workload identity.
	TokenFile string
	// Resource names a managed identity that has no Client here.
	ResourceID string
	// Legacy asks for a token whose audience begins with spn:.
	Legacy bool
	// Terraform reads ARM_ variables instead of AZURE_ and AAD_ ones; ArgumentsOnly reads none.
	Terraform, ArgumentsOnly bool
	// Variables of the command that would get the tokens.
	Variables Environment
}

// The ways in which kubelogin logs in without a person.
const (
	LoginWorkloadIdentity = "workloadidentity"
	LoginServicePrincipal = "spn"
	LoginManagedIdentity  = "msi"
)

const (
	azurePublic     = "https://login.microsoftonline.com"
	azureGovernment = "https://login.microsoftonline.us"
	azureChina      = "https://login.chinacloudapi.cn"
)

// azureAuthorities has the names that kubelogin v0.2.22 knows (pkg/internal/token/options.go, GetCloudConfiguration).
var azureAuthorities = map[string]string{
	"":                       azurePublic,
	"azurecloud":             azurePublic,
	"azurepublic":            azurePublic,
	"azurepubliccloud":       azurePublic,
	"azureusgovernment":      azureGovernment,
	"azureusgovernmentcloud": azureGovernment,
	"azurechinacloud":        azureChina,
}

// principal is an application and its proof, as one family of variables has them.
type principal struct{ id, secret, certificate string }

func (p principal) isComplete() bool { return p.id != "" && (p.secret != "" || p.certificate != "") }

// families of variables that name a service principal, the stronger one first.
var principalVariables = [][3]string{
	{"AZURE_CLIENT_ID", "AZURE_CLIENT_SECRET", "AZURE_CLIENT_CERTIFICATE_PATH"},
	{"AAD_SERVICE_PRINCIPAL_CLIENT_ID", "AAD_SERVICE_PRINCIPAL_CLIENT_SECRET",
		"AAD_SERVICE_PRINCIPAL_CLIENT_CERTIFICATE"},
}

// Resolve lays the environment over the arguments, as kubelogin does (v0.2.22, pkg/internal/token/options.go,
// UpdateFromEnv: "--client-id" counts only where no variable names a client), and says what is missing or not
// understood.
func (a AKS) Resolve(process EnvLookup) (AKS, error) {
	if !a.ArgumentsOnly {
		a = a.withEnvOverrides(process)
	}
	a.ServerID = strings.TrimSuffix(strings.TrimRight(a.ServerID, "/"), "/.default")
	defaultAuthority := azureAuthorities[strings.ToLower(a.Environment)]
	switch {
	case a.ServerID == "":
		return a, errors.New("kubelogin requires --server-id")
	case a.Login != LoginWorkloadIdentity && a.Login != LoginServicePrincipal && a.Login != LoginManagedIdentity:
		return a, fmt.Errorf("kubelogin --login %q requires user interaction or an external program; use %s, %s or %s",
			a.Login, LoginWorkloadIdentity, LoginServicePrincipal, LoginManagedIdentity)
	case defaultAuthority == "" && a.Authority == "":
		return a, fmt.Errorf("kubelogin --environment %q is not a known environment", a.Environment)
	}
	a.Authority = strings.TrimSuffix(cmp.Or(a.Authority, defaultAuthority), "/")
	return a, nil
}

func (a AKS) withEnvOverrides(process EnvLookup) AKS {
	read := func(names ...string) string { return a.Variables.Lookup(process, names...) }
	a.Login = cmp.Or(read("AAD_LOGIN_METHOD"), a.Login)
	if a.Terraform {
		a.TenantID = cmp.Or(read("ARM_TENANT_ID"), a.TenantID)
		a = a.withPrincipal(a.principals(process,
			[][3]string{{"ARM_CLIENT_ID", "ARM_CLIENT_SECRET", "ARM_CLIENT_CERTIFICATE_PATH"}}))
	} else {
		a.TenantID = cmp.Or(read("AZURE_TENANT_ID"), a.TenantID)
		a = a.withPrincipal(a.principals(process, principalVariables))
	}
	host := read("AZURE_AUTHORITY_HOST")
	if a.Login == LoginWorkloadIdentity {
		a.ClientID = cmp.Or(read("AZURE_CLIENT_ID"), a.ClientID)
		a.TokenFile = cmp.Or(read("AZURE_FEDERATED_TOKEN_FILE"), a.TokenFile)
		a.Authority = cmp.Or(host, a.Authority)
		return a
	}
	// kubelogin reads this one for workload identities alone. Here it also moves the others to an address of one's own.
	// In pods with a workload identity it names the cloud that they are in, and the cluster may be in another one.
	isStandardHost := slices.Contains([]string{azurePublic, azureGovernment, azureChina}, strings.TrimSuffix(host, "/"))
	if a.Authority == "" && (!isStandardHost || a.Environment == "") {
		a.Authority = host
	}
	return a
}

// principals lists who is named: by the variables, the kubeconfig's first, and by the arguments.
func (a AKS) principals(process EnvLookup, variableSets [][3]string) []principal {
	variableSets = slices.Clone(variableSets)
	slices.SortStableFunc(variableSets, func(x, y [3]string) int {
		switch inX, inY := a.Variables.Has(x[:]...), a.Variables.Has(y[:]...); {
		case inX && !inY:
			return -1
		case inY && !inX:
			return 1
		}
		return 0
	})
	var all []principal
	for _, f := range variableSets {
		all = append(all, principal{a.Variables.Lookup(process, f[0]), a.Variables.Lookup(process, f[1]),
			a.Variables.Lookup(process, f[2])})
	}
	return append(all, principal{a.ClientID, a.Secret, a.Certificate})
}

// as logs in as the first principal that has its proof beside it. kubelogin takes each value for itself: where a pod
// has a workload identity's AZURE_CLIENT_ID, it sends that with the secret of another application. Only where no
// principal is whole is one put together in this way.
func (a AKS) withPrincipal(all []principal) AKS {
	var chosen principal
	if i := slices.IndexFunc(all, principal.isComplete); i >= 0 && a.Login == LoginServicePrincipal {
		chosen = all[i]
	} else {
		for _, p := range all {
			chosen = principal{cmp.Or(chosen.id, p.id), cmp.Or(chosen.secret, p.secret),
				cmp.Or(chosen.certificate, p.certificate)}
		}
	}
	a.ClientID, a.Secret, a.Certificate = chosen.id, chosen.secret, chosen.certificate
	return a
}
