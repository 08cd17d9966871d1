// What the sandbox has beyond the language. Node has the same, so a sink can use them in both.

declare function atob(base64: string): string;
declare function btoa(binary: string): string;
declare const performance: { now(): number };
declare const console: Record<'debug' | 'log' | 'info' | 'warn' | 'error', (...parts: unknown[]) => void>;
declare const crypto: { getRandomValues<T extends ArrayBufferView>(array: T): T; randomUUID(): string };
declare const TextEncoder: typeof import('./text.ts').TextEncoder;
declare const TextDecoder: typeof import('./text.ts').TextDecoder;
