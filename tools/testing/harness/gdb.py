"""The gdb commands and settings that `make debug` loads."""

import gdb

STUDENT_DIRS = ("raft/src/", "kvraft/src/", "raft/tests/", "kvraft/tests/")


class GuardedFunction(gdb.Function):
    """$guarded(guard): returns the value that a lock guard protects.

    It accepts the guard of a Mutex or an RwLock from either parking_lot or std."""

    def __init__(self):
        super().__init__("guarded")

    def invoke(self, guard):
        for field in guard.type.fields():
            if field.name in ("mutex", "rwlock", "lock"):
                return guard[field]["data"]["value"]
            if field.name == "data":
                return guard[field]["pointer"].dereference()
        raise gdb.GdbError("the argument of $guarded is not a lock guard")


class GoToStudentCodeCommand(gdb.Command):
    """Moves from the simulator's lab_stop breakpoint to the student's code."""

    def __init__(self):
        super().__init__("lab-arrive", gdb.COMMAND_RUNNING)

    def invoke(self, _argument, _from_tty):
        try:
            frame = gdb.newest_frame()
        except gdb.error:
            return  # The program has exited.
        if frame.name() != "lab_stop":
            return
        if frame.older().name() == "__sanitizer_cov_trace_pc_guard":
            # Return to the instrumented function. Its variables are valid from its next line on.
            for command in ("finish", "finish", "next"):
                gdb.execute(command, to_string=True)
        else:
            # The test is failing, so select the innermost frame in the student's code.
            while frame and not is_student_frame(frame):
                frame = frame.older()
            if frame:
                frame.select()
        gdb.execute("frame")


def is_student_frame(frame):
    symtab = frame.find_sal().symtab
    return symtab is not None and any(folder in symtab.filename for folder in STUDENT_DIRS)


GuardedFunction()
GoToStudentCodeCommand()
gdb.execute("define go\ncontinue\nlab-arrive\nend")
gdb.execute("document go\nContinues until the server's next thread runs or the test fails.\nend")
# Without these limits, one variable can fill many screens.
gdb.execute("set print max-depth 4")
gdb.execute("set print elements 30")
