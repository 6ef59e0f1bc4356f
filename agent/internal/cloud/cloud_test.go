package cloud

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/smithy-go/encoding/httpbinding"

	"github.com/fairlead/fairlead/internal/cloudexec"
)

// The real providers are not available in tests. The fakes check the same signatures, assertions and headers.

const (
	accessKeyID, secretAccessKey         = "AKIDTEST", "secret-key-of-the-test"
	roleAccessKeyID, roleSecretAccessKey = "ASIATEST", "secret-key-of-the-role"
	sessionToken, assumedRoleARN         = "session-of-the-test", "arn:aws:iam::1:role/eks"
	webIdentityToken, webIdentityRoleARN = "web-identity-of-the-test", "arn:aws:iam::1:role/pod"
)

// fakeAWSCredentials are the credentials that the fake AWS services accept.
var fakeAWSCredentials = map[string]aws.Credentials{
	accessKeyID:     {AccessKeyID: accessKeyID, SecretAccessKey: secretAccessKey},
	roleAccessKeyID: {AccessKeyID: roleAccessKeyID, SecretAccessKey: roleSecretAccessKey, SessionToken: sessionToken},
}

func startServer(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return s.URL
}

// newTestCloud returns a Cloud with the given environment variables, isolated from the user's AWS configuration.
func newTestCloud(t *testing.T, variables map[string]string) *Cloud {
	t.Helper()
	for name, value := range map[string]string{"AWS_CONFIG_FILE": "/nonexistent",
		"AWS_SHARED_CREDENTIALS_FILE": "/nonexistent", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_REGION": "", "AWS_DEFAULT_REGION": "",
		"AWS_PROFILE": "", "AWS_ENDPOINT_URL": ""} {
		t.Setenv(name, value)
	}
	for name, value := range variables {
		t.Setenv(name, value)
	}
	return New(nil)
}

// verifySignature verifies a request as AWS does, by signing it again, and returns the access key ID.
func verifySignature(t *testing.T, r *http.Request, body []byte, service, region string) string {
	t.Helper()
	authorization := r.Header.Get("Authorization")
	_, rest, _ := strings.Cut(authorization, "Credential=")
	id, _, _ := strings.Cut(rest, "/")
	_, list, _ := strings.Cut(authorization, "SignedHeaders=")
	list, _, _ = strings.Cut(list, ",")
	replica, err := http.NewRequest(r.Method, "http://"+r.Host+r.URL.RequestURI(), strings.NewReader(string(body)))
	if err != nil {
		t.Error(err)
		return ""
	}
	// Like the SDK, S3 signs the path with everything but unreserved characters escaped, regardless of how it was sent.
	replica.URL.RawPath = httpbinding.EscapePath(r.URL.Path, false)
	for _, name := range strings.Split(list, ";") {
		if name != "host" && name != "content-length" {
			replica.Header.Set(name, r.Header.Get(name))
		}
	}
	signedAt, err := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
	if err != nil {
		t.Error(err)
		return ""
	}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = service == "s3" })
	if err := signer.SignHTTP(t.Context(), fakeAWSCredentials[id], replica, sha256Hex(body), service, region,
		signedAt); err != nil {
		t.Error(err)
	}
	if replica.Header.Get("Authorization") != authorization {
		t.Errorf("%s %s: the signature is wrong:\n%s\n%s", r.Method, r.URL, authorization, replica.Header.Get("Authorization"))
		return ""
	}
	return id
}

// verifyEKSToken verifies an EKS token as STS would, and returns the access key ID.
func verifyEKSToken(t *testing.T, token, cluster, region string) string {
	t.Helper()
	encoded, ok := strings.CutPrefix(token, "k8s-aws-v1.")
	if !ok {
		t.Fatalf("token %q", token)
	}
	text, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := url.Parse(string(text))
	if err != nil {
		t.Fatal(err)
	}
	query := signed.Query()
	if signed.Host != "sts."+region+".amazonaws.com" || query.Get("Action") != "GetCallerIdentity" ||
		!strings.Contains(query.Get("X-Amz-SignedHeaders"), "x-k8s-aws-id") {
		t.Errorf("signed URL %s", signed)
	}
	id, _, _ := strings.Cut(query.Get("X-Amz-Credential"), "/")
	signedAt, err := time.Parse("20060102T150405Z", query.Get("X-Amz-Date"))
	if err != nil {
		t.Fatal(err)
	}
	replica, err := http.NewRequest(http.MethodGet,
		"https://"+signed.Host+"/?Action=GetCallerIdentity&Version=2011-06-15&X-Amz-Expires="+
			query.Get("X-Amz-Expires"),
		nil)
	if err != nil {
		t.Fatal(err)
	}
	replica.Header.Set("x-k8s-aws-id", cluster)
	resigned, _, err := v4.NewSigner().PresignHTTP(t.Context(), fakeAWSCredentials[id], replica, emptyPayloadHash,
		"sts", region, signedAt)
	if err != nil {
		t.Fatal(err)
	}
	want, err := url.Parse(resigned)
	if err != nil || want.Query().Get("X-Amz-Signature") != query.Get("X-Amz-Signature") {
		t.Errorf("the signature is not %s's for cluster %s", id, cluster)
	}
	return id
}

func TestEKSTokens_SignsForCluster(t *testing.T) {
	c := newTestCloud(t, map[string]string{"AWS_ACCESS_KEY_ID": accessKeyID, "AWS_SECRET_ACCESS_KEY": secretAccessKey})
	token, err := c.EKSTokenFunc(EKS{Cluster: "prod", AWS: AWS{Region: "eu-west-1"}})(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if signer := verifyEKSToken(t, token.Value, "prod", "eu-west-1"); signer != accessKeyID {
		t.Errorf("the token is signed by %q", signer)
	}
	if ttl := time.Until(token.ExpiresAt); ttl > 15*time.Minute || ttl < 5*time.Minute {
		t.Errorf("the token is valid for %s", ttl)
	}
	// Without a region, fall back to us-east-1, as aws-iam-authenticator v0.7.17 does (pkg/token/token.go).
	if token, err := c.EKSTokenFunc(EKS{Cluster: "prod"})(t.Context()); err != nil ||
		verifyEKSToken(t, token.Value, "prod", "us-east-1") != accessKeyID {
		t.Error(err)
	}
	t.Setenv("AWS_REGION", "us-west-2")
	if token, err := c.EKSTokenFunc(EKS{Cluster: "other"})(t.Context()); err != nil ||
		verifyEKSToken(t, token.Value, "other", "us-west-2") != accessKeyID {
		t.Error(err)
	}
}

// After a failed refresh, the SDK keeps returning the old credentials, even if they have expired.
func TestEKSTokens_ReportsFailedRenewal(t *testing.T) {
	var isDown atomic.Bool
	sts := startServer(t, func(w http.ResponseWriter, _ *http.Request) {
		if isDown.Load() {
			http.Error(w, "<ErrorResponse><Error><Code>Unavailable</Code></Error></ErrorResponse>", http.StatusNotFound)
			return
		}
		_, _ = fmt.Fprintf(w, `<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>%s</AccessKeyId>`+
			`<SecretAccessKey>%s</SecretAccessKey><SessionToken>%s</SessionToken><Expiration>%s</Expiration>`+
			`</Credentials></AssumeRoleResult></AssumeRoleResponse>`, roleAccessKeyID, roleSecretAccessKey, sessionToken,
			time.Now().Add(credentialsExpiryWindow/2).UTC().Format(time.RFC3339))
	})
	c := newTestCloud(t, map[string]string{"AWS_ACCESS_KEY_ID": accessKeyID, "AWS_SECRET_ACCESS_KEY": secretAccessKey,
		"AWS_ENDPOINT_URL_STS": sts})
	getToken := c.EKSTokenFunc(EKS{Cluster: "prod", AWS: AWS{Region: "eu-west-1", Role: assumedRoleARN}})
	if _, err := getToken(t.Context()); err != nil {
		t.Fatal(err)
	}

	isDown.Store(true)
	if _, err := getToken(t.Context()); err == nil || !strings.Contains(err.Error(), "Unavailable") {
		t.Errorf("got %v, want the error of the renewal", err)
	}
}

func TestEKSTokens_OutlastInstanceMetadataOutage(t *testing.T) {
	var isDown atomic.Bool
	fakeMetadata := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case isDown.Load():
			http.NotFound(w, r)
		case r.Method == http.MethodPut:
			w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
			_, _ = fmt.Fprint(w, "session")
		case strings.HasSuffix(r.URL.Path, "/security-credentials/"):
			_, _ = fmt.Fprint(w, "node-role")
		default:
			_, _ = fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":%q,"Token":%q,"Expiration":%q}`,
				roleAccessKeyID, roleSecretAccessKey, sessionToken,
				time.Now().Add(credentialsExpiryWindow/2).UTC().Format(time.RFC3339))
		}
	})
	c := newTestCloud(t, map[string]string{"AWS_EC2_METADATA_SERVICE_ENDPOINT": fakeMetadata,
		"AWS_EC2_METADATA_DISABLED": "false"})
	getToken := c.EKSTokenFunc(EKS{Cluster: "prod", AWS: AWS{Region: "eu-west-1"}})
	if _, err := getToken(t.Context()); err != nil {
		t.Fatal(err)
	}

	isDown.Store(true)
	token, err := getToken(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !token.ExpiresAt.After(time.Now()) {
		t.Errorf("the token expired at %s, so each request would sign a new one", token.ExpiresAt)
	}
}

func TestEKSTokens_AssumesRoleAndWebIdentity(t *testing.T) {
	respond := func(w http.ResponseWriter, action string) {
		_, _ = fmt.Fprintf(w,
			`<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult>`+
				`<Credentials><AccessKeyId>%[2]s</AccessKeyId><SecretAccessKey>%[3]s</SecretAccessKey>`+
				`<SessionToken>%[4]s</SessionToken><Expiration>%[5]s</Expiration></Credentials></%[1]sResult></%[1]sResponse>`,
			action, roleAccessKeyID, roleSecretAccessKey, sessionToken, time.Now().Add(10*time.Minute).UTC().
				Format(time.RFC3339))
	}
	sts := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		form, _ := url.ParseQuery(string(body))
		switch action := form.Get("Action"); {
		case action == "AssumeRole" && form.Get("RoleArn") == assumedRoleARN &&
			verifySignature(t, r, body, "sts", "eu-west-1") == accessKeyID,
			action == "AssumeRoleWithWebIdentity" && form.Get("RoleArn") == webIdentityRoleARN &&
				form.Get("WebIdentityToken") == webIdentityToken:
			respond(w, action)
		default:
			http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>no</Message></Error></ErrorResponse>",
				http.StatusForbidden)
		}
	})
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(webIdentityToken), 0o600); err != nil {
		t.Fatal(err)
	}
	c := newTestCloud(t, map[string]string{"AWS_ACCESS_KEY_ID": accessKeyID, "AWS_SECRET_ACCESS_KEY": secretAccessKey,
		"AWS_ENDPOINT_URL_STS": sts})
	token, err := c.EKSTokenFunc(EKS{Cluster: "prod", AWS: AWS{Region: "eu-west-1", Role: assumedRoleARN}})(t.Context())
	if err != nil || verifyEKSToken(t, token.Value, "prod", "eu-west-1") != roleAccessKeyID {
		t.Error(err)
	}
	if ttl := time.Until(token.ExpiresAt); ttl > 9*time.Minute || ttl < 8*time.Minute {
		t.Errorf("the token is valid for %s, want the credentials' ten minutes minus one", ttl)
	}
	if _, err := c.EKSTokenFunc(EKS{Cluster: "prod",
		AWS: AWS{Region: "eu-west-1", Role: "arn:aws:iam::1:role/other"}})(t.Context()); err == nil ||
		strings.Contains(err.Error(), secretAccessKey) {
		t.Error(err)
	}
	c = newTestCloud(t, map[string]string{"AWS_ENDPOINT_URL_STS": sts, "AWS_WEB_IDENTITY_TOKEN_FILE": file,
		"AWS_ROLE_ARN": webIdentityRoleARN, "AWS_REGION": "eu-west-1"})
	if token, err = c.EKSTokenFunc(EKS{Cluster: "pod"})(t.Context()); err != nil ||
		verifyEKSToken(t, token.Value, "pod", "eu-west-1") != roleAccessKeyID {
		t.Error(err)
	}
}

func TestAWSStores_SignRequests(t *testing.T) {
	aws := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.Header.Get("X-Amz-Target") == "secretsmanager.GetSecretValue" {
			var input map[string]string
			_ = json.Unmarshal(body, &input)
			switch {
			case verifySignature(t, r, body, "secretsmanager", "eu-west-1") != accessKeyID:
				http.Error(w, "who?", http.StatusForbidden)
			case input["SecretId"] == "binary":
				_ = json.NewEncoder(w).Encode(map[string]any{"SecretBinary": []byte("bytes")})
			case input["SecretId"] == "prod/kube":
				_ = json.NewEncoder(w).Encode(map[string]any{"SecretString": "kubeconfig"})
			default:
				http.Error(w, `{"__type":"ResourceNotFoundException"}`, http.StatusBadRequest)
			}
			return
		}
		if verifySignature(t, r, body, "s3", "eu-west-1") != accessKeyID || r.URL.Path != "/bucket/a b/ü.yml" {
			http.Error(w, "<Code>NoSuchKey</Code>", http.StatusNotFound)
			return
		}
		_, _ = w.Write([]byte("object"))
	})
	c := newTestCloud(t, map[string]string{"AWS_ACCESS_KEY_ID": accessKeyID, "AWS_SECRET_ACCESS_KEY": secretAccessKey,
		"AWS_ENDPOINT_URL": aws})
	for name, read := range map[string]func() ([]byte, error){
		"object":     func() ([]byte, error) { return c.S3Object(t.Context(), "eu-west-1", "bucket", "/a b/ü.yml") },
		"kubeconfig": func() ([]byte, error) { return c.AWSSecret(t.Context(), "eu-west-1", "prod/kube") },
		"bytes":      func() ([]byte, error) { return c.AWSSecret(t.Context(), "eu-west-1", "binary") },
	} {
		if got, err := read(); err != nil || string(got) != name {
			t.Errorf("%s: %q %v", name, got, err)
		}
	}
	if _, err := c.S3Object(t.Context(), "eu-west-1", "bucket", "other"); err == nil ||
		!strings.Contains(err.Error(), "NoSuchKey") {
		t.Error(err)
	}
	if _, err := c.AWSSecret(t.Context(), "eu-west-1", "other"); err == nil ||
		!strings.Contains(err.Error(), "ResourceNotFoundException") {
		t.Error(err)
	}
}

func TestGKETokens_UsesMetadataService(t *testing.T) {
	metadata := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Metadata-Flavor") != "Google" ||
			!strings.HasSuffix(r.URL.Path, "/instance/service-accounts/default/token") {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"access_token": "ya29.test", "expires_in": 600, "token_type": "Bearer"}`))
	})
	t.Setenv("GCE_METADATA_HOST", strings.TrimPrefix(metadata, "http://"))
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", "")
	t.Setenv("HOME", t.TempDir())
	token, err := New(nil).GKETokenFunc(GKE{})(t.Context())
	if err != nil || token.Value != "ya29.test" || time.Until(token.ExpiresAt) > 11*time.Minute {
		t.Errorf("%v %v", token.ExpiresAt, err)
	}
}

func TestGCSObject_ReadsObject(t *testing.T) {
	gcs := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.EscapedPath() != "/storage/v1/b/bucket/o/kube%2Fconfig" || r.URL.Query().Get("alt") != "media" {
			http.Error(w, `{"error": {"message": "No such object"}}`, http.StatusNotFound)
			return
		}
		_, _ = w.Write([]byte("object"))
	})
	c := New(func(name string) string {
		return map[string]string{"STORAGE_EMULATOR_HOST": strings.TrimPrefix(gcs, "http://")}[name]
	})
	if got, err := c.GCSObject(t.Context(), "bucket", "kube/config"); err != nil || string(got) != "object" {
		t.Errorf("%q %v", got, err)
	}
	if _, err := c.GCSObject(t.Context(), "bucket", "x"); err == nil ||
		!strings.Contains(err.Error(), "No such object") {
		t.Error(err)
	}
}

func TestAKSTokens_SupportsEachLoginMethod(t *testing.T) {
	entra := startServer(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/metadata/") {
			if q := r.URL.Query(); r.Header.Get("Metadata") != "true" || q.Get("resource") != "server" ||
				q.Get("client_id") != "client" {
				http.Error(w, "no", http.StatusBadRequest)
				return
			}
			_, _ = w.Write([]byte(`{"access_token": "by msi", "expires_in": "600"}`))
			return
		}
		_ = r.ParseForm()
		form := r.PostForm
		switch {
		case r.URL.Path != "/tenant/oauth2/v2.0/token" || form.Get("client_id") != "client" ||
			form.Get("scope") != "server/.default":
			http.Error(w, `{"error_description": "wrong"}`, http.StatusBadRequest)
		case form.Get("client_secret") == "secret-of-spn":
			_, _ = w.Write([]byte(`{"access_token": "by spn", "expires_in": 600}`))
		case form.Get("client_assertion") == webIdentityToken &&
			strings.HasSuffix(form.Get("client_assertion_type"), "jwt-bearer"):
			_, _ = w.Write([]byte(`{"access_token": "by workloadidentity", "expires_in": 600}`))
		default:
			http.Error(w, `{"error_description": "AADSTS7000215: Invalid client secret"}`, http.StatusUnauthorized)
		}
	})
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(webIdentityToken+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	variables := map[string]string{"AZURE_AUTHORITY_HOST": entra + "/", "AZURE_POD_IDENTITY_AUTHORITY_HOST": entra,
		"AZURE_TENANT_ID": "tenant", "AZURE_CLIENT_ID": "client",
		"AZURE_FEDERATED_TOKEN_FILE": file, "AZURE_CLIENT_SECRET": "secret-of-spn"}
	c := New(func(name string) string { return variables[name] })
	for _, login := range []string{cloudexec.LoginWorkloadIdentity, cloudexec.LoginServicePrincipal,
		cloudexec.LoginManagedIdentity} {
		a := AKS{LoginMethod: login, ServerID: "server"}
		token, err := c.AKSTokenFunc(a)(t.Context())
		if err != nil || token.Value != "by "+login || time.Until(token.ExpiresAt) > 11*time.Minute {
			t.Errorf("%s: %v", login, err)
		}
	}
	variables["AZURE_CLIENT_SECRET"] = "wrong-secret"
	if _, err := c.AKSTokenFunc(AKS{LoginMethod: cloudexec.LoginServicePrincipal, ServerID: "server"})(
		t.Context()); err == nil ||
		!strings.Contains(err.Error(), "AADSTS7000215") || strings.Contains(err.Error(), "wrong-secret") {
		t.Error(err)
	}
	for _, a := range []AKS{{LoginMethod: "devicecode", ServerID: "s"}, {LoginMethod: cloudexec.LoginManagedIdentity},
		{LoginMethod: cloudexec.LoginManagedIdentity, ServerID: "s", CloudName: "moon"}} {
		if _, err := a.Resolve(nil); err == nil {
			t.Errorf("%+v is accepted", a)
		}
	}
}
