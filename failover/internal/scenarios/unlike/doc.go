// Package unlike tests failover between endpoints with different credentials, speeds and ways to fail.
package unlike
