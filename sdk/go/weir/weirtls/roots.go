// Package weirtls makes crypto/tls trust the authorities of `grant.ca_file`. Import it for a library
// that encrypts by itself, such as pgx:
//
//	import _ "weir/weirtls"
//
// For a server with a public certificate, name the machine's own list in `grant.ca_file`, such as
// /etc/ssl/certs/ca-certificates.crt. A native test trusts the system's authorities.
package weirtls
