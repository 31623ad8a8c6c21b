package statement

import "slices"

// frame is a BEGIN ... END block whose END has not been read yet.
type frame struct {
	cond         bool       // some or all of the block's statements might not run
	loop         bool       // the block may run many times
	isLoopBody   bool       // the block is the body of a WHILE
	guarded      bool       // the block is the body of an IF, ELSE or WHILE
	test         statusTest // whether the block's condition implies that sp_getapplock succeeded or failed
	try          int        // the block's number, if it is a TRY block
	catch        bool
	branch       int // the innermost branch that the block is in
	catches      int // for a CATCH block, the number of its TRY block
	events       int // number of events when the block opened
	undoableFrom int // undo can no longer cancel the block's events before this index
}

// flow is a controlFlow with its open blocks, which are not cleared for each text.
type flow struct {
	controlFlow
	frames [maxFrames]frame // frames[:frameCount] are the open blocks
}

// controlFlow tracks which statements of a text run, and how often.
type controlFlow struct {
	frameCount         int
	overflowFrames     int  // number of open blocks beyond maxFrames
	cond               bool // the current statement might not run
	nextIsGuarded      bool // the next statement is the body of an IF, ELSE or WHILE
	guarded            bool // the current statement is the body of an IF, ELSE or WHILE
	loopNext           bool // the next statement may run many times
	nextBlockIsLoop    bool // the next block is the body of a WHILE
	statementMayRepeat bool // the current statement may run many times
	textMayRepeat      bool // the whole text may run many times
	inEndedTry         bool // the code being analyzed ran inside a TRY block that has ended
	branches           int  // bodies of IF, ELSE, WHILE and CATCH so far, which are numbered from 1
	branch             int  // the innermost such branch that the current statement is in, or 0
	nextBranch         int  // the branch whose statement or block comes next, or 0
	outerBranch        int  // the branch of the statement that runs this text
	tries              int  // TRY blocks so far
	lastTry            int  // the number of the TRY block that has just ended, or 0
	undoableFrom       int  // undo can no longer cancel the events before this index
	hasGoto            bool // the text has a GOTO, which may jump backwards
	tran               tranState
	// tranMayHaveEnded means that an earlier statement may have ended a transaction, so the
	// transaction state is unknown for the rest of the text.
	tranMayHaveEnded bool
	calls            int  // calls of procedures and dynamic SQL so far
	mayHaveExited    bool // after RETURN or GOTO, no statement is certain to run
	statements       int  // number of completed statements

	nextTest statusTest // condition of the next statement or block
	test     statusTest // condition of the current statement
	lastTest statusTest // condition of the previous statement or block; used by ELSE
}

// enterStatement derives the conditions of a statement whose first keyword is k. inherit means that it is a part of a
// conditional statement.
func (f *flow) enterStatement(k keyword, inherit bool) {
	f.cond = f.blockCond() || f.nextIsGuarded || f.mayHaveExited || inherit
	f.statementMayRepeat = f.loopNext || f.blockLoops()
	f.guarded = f.nextIsGuarded || inherit
	f.branch, f.nextBranch = max(f.nextBranch, f.blockBranch()), 0
	f.test, f.nextTest = f.nextTest, statusTest{}
	f.nextIsGuarded, f.loopNext = false, false
	switch k {
	case kwIf, kwWhile:
		f.nextIsGuarded, f.loopNext = true, f.statementMayRepeat || k == kwWhile
		f.beginBranch()
	case kwReturn, kwGoto:
		f.mayHaveExited = true
		f.hasGoto = f.hasGoto || k == kwGoto
	}
}

// leaveStatement counts a statement that has ended.
func (f *flow) leaveStatement(k keyword) {
	f.lastTest, f.test = f.test, statusTest{}
	if k == kwIf || k == kwWhile {
		f.lastTest = statusTest{}
	}
	f.statements++
}

func (f *flow) enterElse() {
	f.nextIsGuarded, f.loopNext = true, f.statementMayRepeat
	f.beginBranch()
	f.nextTest = statusTest{f.lastTest.lock, !f.lastTest.impliesGranted}
}

// push opens a block. events is the number of the text's events so far.
func (f *flow) push(block frame, events int) {
	block.loop = f.loopNext || f.blockLoops()
	block.branch = max(f.nextBranch, f.blockBranch())
	block.guarded, block.test = f.nextIsGuarded, f.nextTest
	f.nextBranch, f.nextTest = 0, statusTest{}
	f.nextIsGuarded, f.loopNext = false, false
	if f.overflowFrames > 0 || f.frameCount == maxFrames {
		f.overflowFrames++
		return
	}
	block.isLoopBody = f.nextBlockIsLoop
	block.events, block.undoableFrom = events, events
	f.nextBlockIsLoop = false
	f.frames[f.frameCount] = block
	f.frameCount++
}

func (f *flow) blockCond() bool {
	return f.overflowFrames > 0 || f.frameCount > 0 && f.frames[f.frameCount-1].cond
}

// beginBranch makes the next statement or block a branch; see assignments.go.
func (f *flow) beginBranch() {
	f.branches++
	f.nextBranch = f.branches
}

func (f *flow) blockBranch() int {
	if f.frameCount == 0 {
		return f.outerBranch
	}
	return f.frames[f.frameCount-1].branch
}

// isOptional reports whether a test or a jump decides if the current statement runs. A TRY block alone does not.
func (f *flow) isOptional() bool {
	for i := range f.frames[:f.frameCount] {
		if f.frames[i].guarded || f.frames[i].catch {
			return true
		}
	}
	return f.guarded || f.mayHaveExited
}

func (f *flow) blockLoops() bool {
	return f.textMayRepeat || f.overflowFrames > 0 || f.frameCount > 0 && f.frames[f.frameCount-1].loop
}

// branchDepth returns how many of the open blocks run only under a condition.
func (f *flow) branchDepth() (depth int) {
	for i := range f.frameCount {
		if f.frames[i].guarded || f.frames[i].catch {
			depth++
		}
	}
	return depth + f.overflowFrames
}

// inCatch reports whether the current statement runs only after an error.
func (f *flow) inCatch() bool {
	return slices.ContainsFunc(f.frames[:f.frameCount], func(block frame) bool { return block.catch })
}
