package embedded

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// identity holds the credentials with which the cluster identifies itself and authenticates clients.
type identity struct {
	address     string
	caPEM       []byte
	certificate tls.Certificate
	// adminToken is the administrator's bearer token. signingKey signs service account tokens.
	adminToken string
	signingKey *ecdsa.PrivateKey
}

const (
	issuer         = "https://kubernetes.default.svc"
	adminUser      = "admin"
	keyID          = "embedded"
	certificateTTL = 365 * 24 * time.Hour
)

func newIdentity(address string) (*identity, error) {
	id := &identity{address: address, adminToken: rand.Text()}
	var err error
	if id.signingKey, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, err
	}
	authorityKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	authority := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "embedded cluster CA"},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(certificateTTL),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, authority, authority, &authorityKey.PublicKey, authorityKey)
	if err != nil {
		return nil, err
	}
	id.caPEM = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	server := &x509.Certificate{
		SerialNumber: big.NewInt(
			2,
		),
		Subject:   pkix.Name{CommonName: "kube-apiserver"},
		NotBefore: authority.NotBefore,
		NotAfter:  authority.NotAfter,
		DNSNames: []string{
			"localhost", "kubernetes", "kubernetes.default", "kubernetes.default.svc",
			"kubernetes.default.svc.cluster.local",
		},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback, net.IPv4(10, 96, 0, 1)},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if der, err = x509.CreateCertificate(rand.Reader, server, authority, &id.signingKey.PublicKey,
		authorityKey); err != nil {
		return nil, err
	}
	id.certificate = tls.Certificate{Certificate: [][]byte{der}, PrivateKey: id.signingKey}
	return id, nil
}

// kubeconfig returns a kubeconfig file for the administrator.
func (id *identity) kubeconfig() ([]byte, error) {
	return clientcmd.Write(api.Config{
		Clusters: map[string]*api.Cluster{
			"embedded": {Server: "https://" + id.address, CertificateAuthorityData: id.caPEM},
		},
		AuthInfos:      map[string]*api.AuthInfo{adminUser: {Token: id.adminToken}},
		Contexts:       map[string]*api.Context{"embedded": {Cluster: "embedded", AuthInfo: adminUser}},
		CurrentContext: "embedded",
	})
}

// tokenClaims holds the claims of a service account token, in the Kubernetes format.
type tokenClaims struct {
	jwt.Claims

	Kubernetes struct {
		Namespace      string            `json:"namespace"`
		ServiceAccount serviceAccountRef `json:"serviceaccount"`
	} `json:"kubernetes.io"`
}

type serviceAccountRef struct {
	Name string `json:"name"`
	UID  string `json:"uid"`
}

// signToken issues a service account token.
func (id *identity) signToken(namespace string, account serviceAccountRef, audiences []string,
	expires time.Time) (string, error) {
	signer, err := jose.NewSigner(
		jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: id.signingKey, KeyID: keyID}}, nil,
	)
	if err != nil {
		return "", err
	}
	now := time.Now()
	claims := tokenClaims{Claims: jwt.Claims{
		Issuer: issuer, Subject: serviceAccountUsername(namespace, account.Name), Audience: audiences,
		Expiry: jwt.NewNumericDate(
			expires,
		), IssuedAt: jwt.NewNumericDate(now), NotBefore: jwt.NewNumericDate(now), ID: rand.Text(),
	}}
	claims.Kubernetes.Namespace, claims.Kubernetes.ServiceAccount = namespace, account
	return jwt.Signed(signer).Claims(claims).Serialize()
}

func serviceAccountUsername(namespace, name string) string {
	return "system:serviceaccount:" + namespace + ":" + name
}

// authenticateRequest returns the user who sent r, and reports whether the request has a valid token. exists reports
// whether a service account still exists.
func (id *identity) authenticateRequest(r *http.Request, exists func(namespace string,
	account serviceAccountRef) bool) (string, bool) {
	token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !ok {
		return "", false
	}
	return id.authenticateToken(token, exists)
}

// authenticateToken returns the user of token and reports whether the token is valid.
func (id *identity) authenticateToken(token string, exists func(namespace string, account serviceAccountRef) bool) (
	string, bool) {
	if subtle.ConstantTimeCompare([]byte(token), []byte(id.adminToken)) == 1 {
		return adminUser, true
	}
	parsed, err := jwt.ParseSigned(token, []jose.SignatureAlgorithm{jose.ES256})
	if err != nil {
		return "", false
	}
	var claims tokenClaims
	if err := parsed.Claims(&id.signingKey.PublicKey, &claims); err != nil {
		return "", false
	}
	if claims.ValidateWithLeeway(jwt.Expected{Issuer: issuer, Time: time.Now()}, 0) != nil {
		return "", false
	}
	return claims.Subject, exists(claims.Kubernetes.Namespace, claims.Kubernetes.ServiceAccount)
}

// publicKeys returns the keys for verifying service account tokens.
func (id *identity) publicKeys() jose.JSONWebKeySet {
	return jose.JSONWebKeySet{
		Keys: []jose.JSONWebKey{{Key: &id.signingKey.PublicKey, KeyID: keyID, Algorithm: string(jose.ES256),
			Use: "sig"}},
	}
}
