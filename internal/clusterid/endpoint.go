package clusterid

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"slices"
	"strings"
)

// FromEndpoint identifies a cluster by the public keys of its CAs, or by its server's URL if there is no CA.
func FromEndpoint(server string, authorityPEM []byte) []string {
	var ids []string
	for block, rest := pem.Decode(authorityPEM); block != nil; block, rest = pem.Decode(rest) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			sum := sha256.Sum256(certificate.RawSubjectPublicKeyInfo)
			ids = append(ids, "ca:"+hex.EncodeToString(sum[:]))
		}
	}
	if len(ids) == 0 {
		return []string{"host:" + strings.TrimSuffix(server, "/")}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
