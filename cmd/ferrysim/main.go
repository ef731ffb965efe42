// Ferrysim runs goferry's code in a simulated world, prints what happened, and draws it.
//
//	ferrysim -list                               the names of all stories, rules and worlds
//	ferrysim -story "a crash between two rows"   one situation, made by a script
//	ferrysim -off "the clear has no fence"       the smallest history that shows the effect of a rule that is switched off
//	ferrysim -world rows -faults 1 -crashes 1    every history of a small world
//	ferrysim -world rows -random 100000 -seed 7  that many random histories
//	ferrysim -world rows -replay 0,0,1           one history, from its schedule
//
// With -html FILE the history is drawn into a page: the one that broke a law, or else the one that
// was asked for. A name may be shortened to a part that no other name has. The exit status is 1 if
// a law was broken, and 2 after any other error.
package main

import "github.com/goferry/goferry/sim/ferrysim"

func main() { ferrysim.Main() }
