# The symbols of Microsoft's C runtime that rustc's output needs and MinGW lacks.
.globl __chkstk, _DllMainCRTStartup, _fltused, "??_7type_info@@6B@"

.text
__chkstk:
    jmp ___chkstk_ms
# The only DLLs are procedural macros, which need no C runtime to be initialized.
_DllMainCRTStartup:
    mov $1, %eax
    ret

.data
_fltused:
    .quad 0
"??_7type_info@@6B@":
    .quad 0
