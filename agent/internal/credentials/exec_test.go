package credentials

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/cloud"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

// These tests check which token the API server receives. The providers are fakes on loopback, and each test overrides
// their endpoints before any request could reach a real provider.

// policyWithEnv sets the agent's process environment and returns a Policy that uses it.
func policyWithEnv(t *testing.T, variables map[string]string) Policy {
	t.Helper()
	closed := unreachable.Address(t)
	for name, value := range map[string]string{
		"AWS_CONFIG_FILE": "/nonexistent", "AWS_SHARED_CREDENTIALS_FILE": "/nonexistent",
		"AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ENDPOINT_URL":          "http://" + closed, "AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "",
		"AWS_SESSION_TOKEN": "",
		"AWS_REGION":        "", "AWS_DEFAULT_REGION": "", "AWS_PROFILE": "", "AWS_ROLE_ARN": "",
		"AWS_WEB_IDENTITY_TOKEN_FILE": "",
		"GCE_METADATA_HOST":           closed, "GOOGLE_APPLICATION_CREDENTIALS": "", "HOME": t.TempDir(),
		"AZURE_AUTHORITY_HOST": "http://" + closed, "AZURE_POD_IDENTITY_AUTHORITY_HOST": "http://" + closed,
	} {
		t.Setenv(name, value)
	}
	for name, value := range variables {
		t.Setenv(name, value)
	}
	return Policy{Cloud: cloud.New(nil)}
}

// withEnv adds NAME=VALUE variables to a user's exec section.
func withEnv(user *clientcmdapi.AuthInfo, variables ...string) *clientcmdapi.AuthInfo {
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		user.Exec.Env = append(user.Exec.Env, clientcmdapi.ExecEnvVar{Name: name, Value: value})
	}
	return user
}

// sentToken returns the token that the API server receives for a kubeconfig user.
func sentToken(t *testing.T, p Policy, user *clientcmdapi.AuthInfo) string {
	t.Helper()
	access, _, err := p.parseKubeconfig(newKubeconfig(t, startEchoServer(t), user), "", "/")
	if err != nil {
		t.Errorf("%s %q: %v", user.Exec.Command, user.Exec.Args, err)
		return ""
	}
	return strings.TrimPrefix(sentAuthorization(t, access), "Bearer ")
}

// eksSigner returns the access key ID and the region that an EKS token was signed with.
func eksSigner(t *testing.T, token string) (key, region string) {
	t.Helper()
	text, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(token, "k8s-aws-v1."))
	if err != nil {
		t.Fatal(err)
	}
	signed, err := url.Parse(string(text))
	if err != nil {
		t.Fatal(err)
	}
	scope := strings.Split(signed.Query().Get("X-Amz-Credential"), "/")
	if len(scope) != 5 {
		t.Fatalf("signed address %q", text)
	}
	return scope[0], scope[2]
}

func TestEKS_PrefersKubeconfigCredentials(t *testing.T) {
	agent := map[string]string{"AWS_ACCESS_KEY_ID": "AKIDOFTHEAGENT", "AWS_SECRET_ACCESS_KEY": "y",
		"AWS_SESSION_TOKEN": "of-the-agent"}
	p := policyWithEnv(t, agent)
	file := func(id, region string) *clientcmdapi.AuthInfo {
		return withEnv(execUser("aws-iam-authenticator", "token", "-i", "prod"), "AWS_ACCESS_KEY_ID="+id,
			"AWS_SECRET_ACCESS_KEY=not-a-real-key",
			"AWS_DEFAULT_REGION="+region)
	}
	// Clusters in the same agent use separate identities.
	for id, region := range map[string]string{"AKIDOFTHEFILE": "eu-west-1", "AKIDOFANOTHER": "us-west-2"} {
		if key, gotRegion := eksSigner(t, sentToken(t, p, file(id, region))); key != id || gotRegion != region {
			t.Errorf("signed by %s for %s, want %s for %s", key, gotRegion, id, region)
		}
	}
	// Without a region, aws-iam-authenticator v0.7.17 uses us-east-1 (pkg/token/token.go).
	if key, gotRegion := eksSigner(t,
		sentToken(t, p, execUser("aws-iam-authenticator", "token", "-i", "prod"))); key != "AKIDOFTHEAGENT" ||
		gotRegion != "us-east-1" {
		t.Errorf("without keys in the file: signed by %s for %s", key, gotRegion)
	}
}

func TestEKS_UsesPluginSessionName(t *testing.T) {
	var form url.Values
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		form, _ = url.ParseQuery(string(body))
		_, _ = fmt.Fprintf(w, `<AssumeRoleResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleResult>
			<Credentials><AccessKeyId>ASIAOFTHEROLE</AccessKeyId><SecretAccessKey>k</SecretAccessKey>
			<SessionToken>s</SessionToken><Expiration>%s</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>`,
			time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	}))
	defer sts.Close()
	p := policyWithEnv(t, map[string]string{"AWS_ACCESS_KEY_ID": "AKID", "AWS_SECRET_ACCESS_KEY": "y",
		"AWS_REGION": "eu-west-1", "AWS_ENDPOINT_URL_STS": sts.URL})
	for _, c := range []struct {
		user              *clientcmdapi.AuthInfo
		session, external string
	}{
		// This name is {{SessionName}} in an aws-auth mapping.
		{execUser("aws-iam-authenticator", "token", "-i", "prod", "-r", "arn:aws:iam::1:role/r", "-s", "deployer"),
			"deployer",
			""},
		{execUser("aws-iam-authenticator", "token", "-i", "prod", "-r", "arn:aws:iam::1:role/r", "--session-name=other",
			"-e",
			"x"), "other", "x"},
		// The AWS CLI uses this constant (awscli/customizations/eks/get_token.py).
		{execUser("aws", "eks", "get-token", "--cluster-name", "prod", "--role-arn", "arn:aws:iam::1:role/r"),
			"EKSGetTokenAuth", ""},
	} {
		if key, _ := eksSigner(t, sentToken(t, p, c.user)); key != "ASIAOFTHEROLE" {
			t.Errorf("%q: signed by %s", c.user.Exec.Args, key)
		}
		if got := form.Get("RoleSessionName"); got != c.session || form.Get("ExternalId") != c.external {
			t.Errorf("%q: the role was assumed as %q for %q", c.user.Exec.Args, got, form.Get("ExternalId"))
		}
	}
}

// gke-gcloud-auth-plugin requests both scopes. GKE needs the second to identify an account by its email address.
func TestGKE_RequestsEmailScope(t *testing.T) {
	metadata := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{"access_token": %q, "expires_in": 600, "token_type": "Bearer"}`,
			"for "+r.URL.Query().Get("scopes"))
	}))
	defer metadata.Close()
	p := policyWithEnv(t, map[string]string{"GCE_METADATA_HOST": strings.TrimPrefix(metadata.URL, "http://")})
	want := "for https://www.googleapis.com/auth/cloud-platform,https://www.googleapis.com/auth/userinfo.email"
	if got := sentToken(t, p, execUser("gke-gcloud-auth-plugin")); got != want {
		t.Errorf("the token is %q", got)
	}
}

// startFakeEntra starts a fake Entra ID whose tokens identify the caller as TENANT/CLIENT/PROOF.
func startFakeEntra(t *testing.T) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = r.ParseForm()
		tenant, _, _ := strings.Cut(r.URL.Path[1:], "/")
		caller := tenant + "/" + r.PostForm.Get("client_id") + "/" + r.PostForm.Get("client_secret") +
			r.PostForm.Get("client_assertion")
		_, _ = fmt.Fprintf(w, `{"access_token": %q, "expires_in": 3600}`, caller)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestAKS_MatchesKubeloginPrecedence(t *testing.T) {
	host := startFakeEntra(t)
	converted := []string{"get-token", "--environment", "AzurePublicCloud", "--server-id",
		"6dae42f8-4368-4678-94ff-3960e28e3630", "--tenant-id", "tenant-1",
		"--login", "spn"}
	kubelogin := func(more ...string) *clientcmdapi.AuthInfo {
		return execUser("kubelogin", append(converted[:len(converted):len(converted)], more...)...)
	}
	aad := []string{"AAD_SERVICE_PRINCIPAL_CLIENT_ID=aad-id", "AAD_SERVICE_PRINCIPAL_CLIENT_SECRET=aad-secret"}
	azure := []string{"AZURE_CLIENT_ID=azure-id", "AZURE_CLIENT_SECRET=azure-secret"}
	for _, c := range []struct {
		name  string
		agent []string
		user  *clientcmdapi.AuthInfo
		want  string
	}{
		{"arguments", nil, kubelogin("--client-id", "app-1", "--client-secret", "s-1"), "app-1/s-1"},
		{"AAD variables", aad, kubelogin(), "aad-id/aad-secret"},
		{"AZURE variables win as a pair", append(aad[:2:2], azure...), kubelogin(), "azure-id/azure-secret"},
		{"variables win over arguments", azure, kubelogin("--client-id", "app-1"), "azure-id/azure-secret"},
		{"no id goes with another's secret", append(aad[:2:2], "AZURE_CLIENT_ID=of-the-pod"), kubelogin(),
			"aad-id/aad-secret"},
		{"the kubeconfig's variables win over the agent's", azure, withEnv(kubelogin(), aad...), "aad-id/aad-secret"},
	} {
		t.Run(c.name, func(t *testing.T) {
			variables := map[string]string{"AZURE_AUTHORITY_HOST": host, "AZURE_TENANT_ID": "", "AZURE_CLIENT_ID": "",
				"AZURE_CLIENT_SECRET": ""}
			for _, v := range c.agent {
				name, value, _ := strings.Cut(v, "=")
				variables[name] = value
			}
			if got := sentToken(t, policyWithEnv(t, variables), c.user); got != "tenant-1/"+c.want {
				t.Errorf("Entra ID caller is %s, want %s", got, c.want)
			}
		})
	}
}

func TestAKS_SelectsWorkloadIdentityFromEnv(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("assertion"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := policyWithEnv(t, map[string]string{"AZURE_AUTHORITY_HOST": startFakeEntra(t),
		"AAD_LOGIN_METHOD": "workloadidentity", "AZURE_TENANT_ID": "t", "AZURE_CLIENT_ID": "c",
		"AZURE_FEDERATED_TOKEN_FILE": file})
	for _, environment := range []string{"AzureCloud", "AzurePublic", "AzurePublicCloud"} {
		user := execUser("kubelogin", "get-token", "-e", environment, "--server-id", "id", "--cache-dir", "/tmp/x",
			"--client-id", "80faf920-1908-4b52-b5ef-a8e7bedfc67a")
		if got := sentToken(t, p, user); got != "t/c/assertion" {
			t.Errorf("%s: Entra ID caller is %q", environment, got)
		}
	}
}
