/* FAKE defines the replacement of a function, and REAL names the original. tests/CMakeLists.txt finds each FAKE and passes --wrap to the linker, which redirects the calls from all files but the function's own. */
#ifndef COORDD_TESTS_UNIT_NODE_FAKE_WRAP_H
#define COORDD_TESTS_UNIT_NODE_FAKE_WRAP_H

/* The declarations make the compiler compare the signature with that of the original. */
#define FAKE(type, name, ...)                                                                                \
    __typeof__(name) __real_##name, __wrap_##name;                                                           \
    type __wrap_##name(__VA_ARGS__)
#define REAL(name) __real_##name

#endif
