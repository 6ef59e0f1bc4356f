package cloud

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/encoding/httpbinding"
)

var emptyPayloadHash = sha256Hex(nil)

func sha256Hex(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}

// endpoint is where a service is: AWS_ENDPOINT_URL_SERVICE and AWS_ENDPOINT_URL move it, as for AWS's own tools.
func (c *Cloud) awsServiceURL(ctx context.Context, service, variable, region string) (*url.URL, error) {
	address := cmp.Or(c.getenv("AWS_ENDPOINT_URL_"+variable), c.getenv("AWS_ENDPOINT_URL"))
	if address == "" {
		// All services of a region are in its partition's domain, which the SDK knows: sts.REGION.DOMAIN.
		endpoint, err := resolveSTSEndpoint(ctx, sts.Options{Region: region})
		if err != nil {
			return nil, err
		}
		if strings.EqualFold(c.getenv("AWS_USE_FIPS_ENDPOINT"), "true") {
			service += "-fips"
		}
		address = strings.Replace(endpoint.stsURL, "//sts.", "//"+service+".", 1)
	}
	return url.Parse(strings.TrimSuffix(address, "/"))
}

// signed sends a request that is signed for a service.
func (c *Cloud) doSigned(ctx context.Context, service, region string, request *http.Request, body []byte) ([]byte,
	error) {
	keys, _, err := c.awsCredentials(ctx, AWS{Region: region})
	if err != nil {
		return nil, err
	}
	digest := sha256Hex(body)
	request.Header.Set("X-Amz-Content-Sha256", digest)
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = service == "s3" })
	if err := signer.SignHTTP(ctx, keys, request, digest, service, region, time.Now()); err != nil {
		return nil, err
	}
	return c.do(c.http, request)
}

// S3Object reads an object.
func (c *Cloud) S3Object(ctx context.Context, region, bucket, key string) ([]byte, error) {
	address, err := c.awsServiceURL(ctx, "s3", "S3", region)
	if err != nil {
		return nil, fmt.Errorf("S3: %w", err)
	}
	// Not url.JoinPath: a//b and a/../b are names of objects, too. S3 signs paths in which all but unreserved
	// characters are escaped, and Go would leave some others as they are.
	address.Path += "/" + bucket + "/" + strings.TrimPrefix(key, "/")
	address.RawPath = httpbinding.EscapePath(address.Path, false)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return nil, err
	}
	return c.doSigned(ctx, "s3", region, request, nil)
}

// AWSSecret reads a secret of Secrets Manager.
func (c *Cloud) AWSSecret(ctx context.Context, region, name string) ([]byte, error) {
	body, err := json.Marshal(map[string]string{"SecretId": name})
	if err != nil {
		return nil, err
	}
	address, err := c.awsServiceURL(ctx, "secretsmanager", "SECRETS_MANAGER", region)
	if err != nil {
		return nil, fmt.Errorf("secrets manager: %w", err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address.String()+"/",
		strings.NewReader(string(body)))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/x-amz-json-1.1")
	request.Header.Set("X-Amz-Target", "secretsmanager.GetSecretValue")
	response, err := c.doSigned(ctx, "secretsmanager", region, request, body)
	if err != nil {
		return nil, err
	}
	var secret struct {
		SecretString string
		SecretBinary []byte
	}
	if err := json.Unmarshal(response, &secret); err != nil {
		return nil, errors.New("the Secrets Manager response is not valid JSON")
	}
	if secret.SecretString == "" {
		return secret.SecretBinary, nil
	}
	return []byte(secret.SecretString), nil
}
