# Reads the output of a failed recipe, and prints a line for each failure. .ci/keep-going has put a line after the output of
# each command that has failed: the variable mark, and that command.

# go test names the package only after its tests.
/^--- FAIL: /                { tests[++pending] = $3 }
/^(panic|fatal error): /     { tests[++pending] = "(" substr($0, 1, 100) ")" }
/^$/                         { timed_out = 0 }
timed_out                    { tests[++pending] = $1 " (still running)" }
/^\trunning tests:$/         { timed_out = 1 }
/^ok  \t/                    { pending = 0 }
/^FAIL\t/                    { end_package() }
/\[no tests to run\]$/       { unselected[++unselecteds] = $2 " [no tests to run]" }

# A nested make, or a script, has named its own failures. The output of its parallel jobs may be mixed.
/^FAILED /                   { nested[++nesteds] = substr($0, length("FAILED ") + 1) }

at = index($0, mark)         { end_command(substr($0, at + length(mark) + 1)) }
END                          { if (!printed) end_command("the recipe: see its output") }

function end_package(    i) {
	for (i = 1; i <= pending; i++) {
		found[++founds] = $2 " " tests[i]
	}
	if (!pending) {
		found[++founds] = $2 ($3 ~ /^\[/ ? " " $3 " " $4 : " (outside its tests)")
	}
	pending = 0
}

function end_command(command) {
	if (!name(nested, nesteds) && !name(found, founds) && !name(unselected, unselecteds)) {
		print "FAILED " command
	}
	nesteds = founds = unselecteds = pending = 0
	printed = 1
}

# Prints each failure once, also if its test has run many times. Returns count.
function name(failures, count,    i) {
	for (i = 1; i <= count; i++) {
		if (!seen[failures[i]]++) {
			print "FAILED " failures[i]
		}
	}
	return count
}
