// Package abi holds the memory that a plugin shares with the host, in the canonical ABI of the
// component model. It is empty on other platforms than wasip1.
package abi
