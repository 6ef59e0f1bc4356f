package cloud

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

const (
	// tokenPrefix and clusterHeader are of the protocol between aws-iam-authenticator and EKS.
	tokenPrefix   = "k8s-aws-v1."
	clusterHeader = "x-k8s-aws-id"
	// eksLife is how long EKS takes a token, less a minute.
	eksTokenTTL = 14 * time.Minute
)

// EKSTokens makes tokens for an EKS cluster: a signed request that tells STS, and thereby EKS, who the agent is.
func (c *Cloud) EKSTokens(e EKS) TokenFunc {
	return func(ctx context.Context) (Token, error) {
		keys, endpoint, err := c.awsCredentials(ctx, e.AWS)
		if err != nil {
			return Token{}, fmt.Errorf("EKS cluster %s: %w", e.Cluster, err)
		}
		address := endpoint.stsURL + "/?Action=GetCallerIdentity&Version=2011-06-15&X-Amz-Expires=60"
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
		if err != nil {
			return Token{}, err
		}
		request.Header.Set(clusterHeader, e.Cluster)
		now := time.Now()
		signed, _, err := v4.NewSigner().PresignHTTP(ctx, keys, request, emptyPayloadHash, "sts", endpoint.region, now)
		if err != nil {
			return Token{}, err
		}
		expires := now.Add(eksTokenTTL)
		if keys.CanExpire && keys.Expires.Before(expires) {
			expires = keys.Expires // nobody takes what was signed with keys that have ended
		}
		return Token{Value: tokenPrefix + base64.RawURLEncoding.EncodeToString([]byte(signed)), Expires: expires}, nil
	}
}
