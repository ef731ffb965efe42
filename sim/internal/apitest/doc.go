// Package apitest tests the kits through the API of package sim. It has only tests.
//
// The files *_example_test.go are correct stores and steps, and the manual links to them. They are here because the other
// tests make their mistakes by replacing single functions of those.
package apitest
