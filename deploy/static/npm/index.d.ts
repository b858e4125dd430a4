/** The path of the coordd program. Reading it throws an error if the package has no program for this machine. */
export declare const binary: string;
