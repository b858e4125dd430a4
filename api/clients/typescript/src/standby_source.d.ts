/** standby_main.ts and the modules that it imports, as one script. build.mjs generates this module. */
export declare const SOURCE: string;
