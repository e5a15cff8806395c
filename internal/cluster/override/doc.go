// Package override signs, verifies, stores and enforces operators' overrides. It is pure: signed
// bytes and the time go in, and the overrides in force come out.
//
// An override is signed with ed25519. The signature covers the name of the cluster and the
// override, so the gossip key alone is not enough to place one, and an override for another
// cluster is not valid. The signed form is
//
//	signed = key ID (8 bytes) | signature (64 bytes) | body
//
// where the key ID is a prefix of the public key's SHA-256. Each override has an ID and a version.
// A revocation is the same override, marked as revoked, with the next version. Overrides may
// therefore arrive any number of times and in any sequence (guarantee G8).
package override
