"""What `make debug` adds to gdb."""

import gdb

STUDENTS = ("raft/src/", "kvraft/src/", "raft/tests/", "kvraft/tests/")


class Guarded(gdb.Function):
    """$guarded(state): what the lock guards; `state` is the guard of a Mutex or an RwLock, parking_lot's or std's."""

    def __init__(self):
        super().__init__("guarded")

    def invoke(self, guard):
        for field in guard.type.fields():
            if field.name in ("mutex", "rwlock", "lock"):
                return guard[field]["data"]["value"]
            if field.name == "data":
                return guard[field]["pointer"].dereference()
        raise gdb.GdbError("this is no guard of a lock")


class Arrive(gdb.Command):
    """Goes from lab_stop, where the debugger has stopped, to the student's code."""

    def __init__(self):
        super().__init__("lab-arrive", gdb.COMMAND_RUNNING)

    def invoke(self, _argument, _from_tty):
        try:
            frame = gdb.newest_frame()
        except gdb.error:
            return  # The program has ended.
        if frame.name() != "lab_stop":
            return
        if frame.older().name() == "__sanitizer_cov_trace_pc_guard":
            # The variables of a function are known from its next line on.
            for command in ("finish", "finish", "next"):
                gdb.execute(command, to_string=True)
        else:
            # The test fails here.
            while frame and not is_students(frame):
                frame = frame.older()
            if frame:
                frame.select()
        gdb.execute("frame")


def is_students(frame):
    table = frame.find_sal().symtab
    return table is not None and any(folder in table.filename for folder in STUDENTS)


Guarded()
Arrive()
gdb.execute("define go\ncontinue\nlab-arrive\nend")
gdb.execute("document go\nContinues to the next thread of the server, and to where the test fails.\nend")
# Without these limits, one variable can fill many screens.
gdb.execute("set print max-depth 4")
gdb.execute("set print elements 30")
